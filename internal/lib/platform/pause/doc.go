// Package pause detects that the process was paused, for example by SIGSTOP, a suspended machine or
// CPU starvation. After a pause, waiting clients may have given up and the state of other replicas
// may be stale. The package only detects pauses; callers decide how to react.
//
// Watch.Run runs on the caller's goroutine. AfterFunc and WithTimeout start one goroutine.
package pause

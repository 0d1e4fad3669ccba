// Package logging provides the structured logger of a replica, in nsqlookupd's text format or as
// JSON, and adapts it for the HashiCorp libraries. A Buffer between the logger and stderr ensures
// that logging never blocks on a slow reader.
//
// Every Write contains only complete lines. A Write holds a single line without a Buffer, and up to
// 4 KiB of lines with a Buffer. Several loggers and other programs can therefore share a file.
// Loggers are safe for concurrent use.
//
// A Buffer owns one goroutine, which Close stops. The package has no global state and never exits
// the process; LevelFatal is only a severity.
package logging

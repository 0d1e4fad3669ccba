// Package nsqdconn speaks nsqd's side of the lookupd TCP protocol, for tests. It frames commands and
// responses, and leaves it to the caller what to send and when. It shares no code with the server.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package nsqdconn

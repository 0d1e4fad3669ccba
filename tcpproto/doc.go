// Package tcpproto implements the server side of nsqlookupd's TCP protocol V1. A client sends the
// magic "  V1" followed by PING, IDENTIFY, REGISTER and UNREGISTER commands, and gets a response
// with a 4-byte big-endian length prefix for each. Responses, error strings, the order of checks
// and the set of fatal errors match nsqlookupd v1.3.0 exactly, apart from the exceptions below.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The replica supplies sessions through Config.Open and decides everything else: what a
// registration means, when it is committed, when an nsqd is inactive and when a session ends.
//
// # Limits that nsqlookupd does not have
//
//   - A line may be at most 4096 bytes, including the newline. A longer one is a fatal E_INVALID.
//   - An IDENTIFY body may be 0 to 65536 bytes. Any other announced size is a fatal E_BAD_BODY.
//     (nsqlookupd panics on a negative size, and allocates any other size.) An empty body fails as
//     invalid JSON, as in nsqlookupd. Memory for the body is allocated as the bytes arrive.
//   - The magic must arrive within 5 s of accept, and IDENTIFY must complete within 15 s of accept.
//     PING does not extend the deadline. A late client gets a fatal error that names the limit
//     (E_BAD_BODY in the middle of a body), unless it has sent nothing at all.
//   - There is no read deadline after IDENTIFY, even within a line. An idle nsqd costs no CPU, and
//     a slow client delays only its own connection. TCP keepalive, which the listener enables
//     (15 s, 9 probes), detects dead peers.
//   - Writing a response may take at most 20 s. After that the connection is closed.
//   - After a fatal error the server ends the session and half-closes the connection. It closes the
//     connection when the client does, or after 500 ms or 1 MiB of further input. Closing with
//     unread input would send a reset, and the client could lose the error.
//
// # Responses that nsqlookupd does not have
//
//	E_PENDING REGISTER is queued but not yet committed           not fatal; also for UNREGISTER
//	E_LIMIT REGISTER rejected: REASON                            not fatal
//	E_UNAVAILABLE REGISTER rejected                              fatal; also for UNREGISTER
//	E_UNAVAILABLE IDENTIFY not accepting nsqds right now         fatal
//	E_INVALID line is longer than 4096 bytes                     fatal
//	E_BAD_BODY IDENTIFY body size N is not between 0 and 65536   fatal
//
// # Sessions
//
// Each session is ended exactly once. It is closed if the nsqd disconnected on its own or violated
// the protocol, and detached if this replica may have caused the disconnect. DESIGN.md lists the
// causes.
//
// The exception is Server.Close, which ends no session. The sessions of a stopping process stay in
// the registry as orphans for the grace period, so consumers see no gap during a rolling restart.
//
// If a client disconnects before its TCP has acknowledged the last response, the server keeps the
// socket for up to 200 ms to see whether a reset arrives.
//
// # Goroutines and memory
//
// Serve runs on the caller's goroutine. Each connection has one goroutine, owned by the Server,
// which blocks only on its socket and its Session. Server.Close waits for these goroutines and for
// Serve.
//
// A connection has a 256-byte buffer, and a longer line gets a temporary buffer. The stack of the
// connection's goroutine is 4 KiB once the garbage collector has shrunk it. Reading the largest
// IDENTIFY takes less than 1 MiB. PING does not allocate, and REGISTER allocates only its names.
//
// # Logging
//
// New clients, IDENTIFY and disconnects (with the reason and the session's fate) are logged at
// INFO. Fatal errors are logged at ERROR, as in nsqlookupd, and PING, REGISTER and UNREGISTER at
// DEBUG. A plain disconnect is not an error. Client-supplied strings are truncated to 256 bytes and
// their control characters are replaced.
package tcpproto

// Package tcpproto speaks nsqlookupd's TCP protocol V1 with nsqds: the magic "  V1", then lines
// PING, IDENTIFY, REGISTER and UNREGISTER. Each is answered with a 4-byte big-endian length and that
// many bytes. Answers, error texts and the order of checks equal those of nsqlookupd v1.3.0, byte for byte. The same
// errors end the connection. This page lists the exceptions.
//
// The replica, which creates sessions in Config.Open, decides the rest: what a registration means, when it is
// committed, when an nsqd is inactive, and when a session ends.
//
// # Limits that nsqlookupd does not have
//
//   - A line is at most 4096 bytes, its newline included. A longer one is answered E_INVALID, and the
//     connection ends.
//   - The body of IDENTIFY is 0 to 65536 bytes. Any other announced size is answered E_BAD_BODY, and the
//     connection ends. (nsqlookupd panics at a negative size and allocates any other.) A size of 0 is allowed
//     and fails as JSON, as in nsqlookupd. Memory for a body grows as its bytes arrive.
//   - The magic must arrive within 5 s of accept, and IDENTIFY must be complete within 15 s of accept.
//     A late client gets a fatal error that names the limit, unless it has sent nothing at all.
//     PING does not extend that. The connection then ends without an answer, or with E_BAD_BODY
//     in the middle of a body.
//   - After IDENTIFY there is no read deadline, not within a line either. An idle nsqd costs
//     nothing, and a client that sends single bytes holds up only its own connection. TCP keepalive, which
//     package net turns on (15 s, 9 probes), finds peers that have vanished.
//   - The peer's TCP must accept an answer within 5 s, else the connection ends.
//   - After a fatal answer the server closes its sending side at once. It closes the connection when
//     the client does, or after 500 ms or 1 MiB. A socket that is closed with unread bytes resets the
//     connection, and the client could lose the answer. The session is ended before that.
//
// # Answers that nsqlookupd does not have
//
//	E_PENDING REGISTER is queued but not yet committed    not fatal; UNREGISTER likewise
//	E_LIMIT REGISTER was not taken: REASON                not fatal
//	E_UNAVAILABLE REGISTER was not taken                  fatal; UNREGISTER likewise
//	E_UNAVAILABLE IDENTIFY no nsqd is taken now           fatal
//	E_INVALID line is longer than 4096 bytes              fatal
//	E_BAD_BODY IDENTIFY body size N is not between 0 and 65536    fatal
//
// # Sessions
//
// A session is ended exactly once. Close ends it when its nsqd has closed the connection by itself, or has
// broken the protocol. Detach ends it when this replica may have caused the end. DESIGN.md lists the causes.
//
// There is one exception: Server.Close ends no session. The sessions of a stopping process stay in the registry,
// where they are orphans for the grace period. So a rolling restart shows consumers no gap.
//
// If a client closes its connection before it has acknowledged the last answer, the server keeps the connection for
// up to 200 ms more. A reset may arrive in that time.
//
// # Goroutines and memory
//
// Serve runs on its caller's goroutine. Each connection has one goroutine, which the Server owns and
// tracks from accept on. It blocks only on its socket and its Session. Server.Close waits for all of them and
// for Serve.
//
// A connection has a buffer of 512 bytes, and a longer line one of its own. Its stack has 4 KiB
// once the garbage collector has shrunk it. While IDENTIFY is read, the body and the decoded
// strings are added: under 1 MiB for the largest body. PING allocates nothing, REGISTER its names.
//
// # Logging
//
// INFO: a new client, IDENTIFY, and the end of a connection with its reason and what happened to the session.
// ERROR: a fatal answer, as in nsqlookupd. DEBUG: PING, REGISTER and UNREGISTER. A client that only closes its
// connection is not an error. Text from a client is cut to 256 bytes, and its control characters are replaced.
package tcpproto

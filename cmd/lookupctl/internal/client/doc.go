// Package client sends lookupctl's requests to lookupds: replicas of any release, and nsqlookupd. It
// knows nothing of commands or flags.
//
// A Client fails over between its addresses, as described at TryEach, and avoids a replica that
// cannot commit. Its typed reads return sorted lists. A failure is a ResponseError or a
// TransportError, whose text is one line that includes the next step.
package client

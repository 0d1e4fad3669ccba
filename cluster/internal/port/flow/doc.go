// Package flow bounds what the connections between replicas may consume.
//
// Limiter bounds the number of connections per replica. PacedReader and ProgressConn let a receiver
// and a sender time out on a lack of progress instead of on the duration of a whole message, so that
// a message of any size can cross a slow link.
package flow

// Package discovery connects a consumer of NSQ to the nsqds of a topic, within milliseconds of their registration.
// It follows GET /watch of a raftlookupd replica instead of polling /lookup every minute. When that replica fails, it
// follows another one. A stock nsqlookupd has no /watch, so it is polled, as consumers do by themselves.
//
// The package does not consume messages. It tells an nsq.Consumer of go-nsq (v1.1.0) to connect and to disconnect,
// and does nothing else with it. It does not import go-nsq.
//
// For programs that publish, Publishers keeps a list of the nsqds that take messages, and tries one after another.
//
// # Goroutines
//
// Run has one goroutine that follows a replica, and one for each address while it follows none. It
// has up to 64 more, one for each ConnectToNSQD that is in progress. It waits for all of them
// before it returns. Publishers has none of its own.
//
// # Guarantees
//
//   - The consumer is told to connect to each producer that a replica lists, at once and again every few seconds. So
//     a lost connection is restored.
//   - The consumer is told to disconnect from a producer once no response has listed it for Linger.
//     Time during which replicas do not respond is not counted. So neither the restart of a replica,
//     nor the loss of all replicas, nor an nsqd that registers again closes a connection.
//   - A topic that is deleted or tombstoned in nsqadmin stays gone, provided that Linger elapses
//     before the consumer's LookupdPollInterval, as it does with the defaults.
//   - The methods of the consumer are never called concurrently for one address.
//   - An answer may have 16 MiB, about 60,000 producers. A longer one is an error and is not kept in memory.
package discovery

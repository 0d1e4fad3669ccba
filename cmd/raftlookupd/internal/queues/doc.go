// Package queues reads the nsqds' /stats, and works out what stops the delivery of each channel.
//
// A Collector calls nsqds only during a request, only where package reach allows it, and only to read. It needs no
// quorum. An nsqd that gives no usable response is named, and adds nothing to any count.
//
//	collector.go which requests share a round, and the bound on their memory
//	fleet.go     which nsqds a round calls, and which are offline
//	round.go     the calls, and their deadline
//	totals.go    what one client sees of a round
package queues

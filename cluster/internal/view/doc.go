// Package view gathers what the other packages of cluster need to know of the cluster as one replica sees it.
//
//	view.go     View: the running parts of this replica
//	servers.go  the roles of replicas
//	names.go    names of replicas, for messages and requests
//
// Package cluster creates the View when all of its parts are running, see createParts there.
// Packages duties, membership, reads, elections, report and measure get it.
//
// Answers may be out of date as soon as they are given, because Raft and gossip go on. A method asks other replicas
// over the network only if it takes a context. All others return at once.
package view

// Package keys holds the secrets that all replicas of a cluster share, proves with them what is
// part of it, and replaces them.
//
//	ring.go    Key and Ring
//	keys.go    Keys: the two rings of a cluster, and the steps in which they change
//	proof.go   Keys.Sign and Keys.Verify
//	store.go   Store keeps the keys in the data path; file.go reads -gossip-key-file
//	keeper.go  Keeper gives the keys to every server, while this replica leads; rounds.go: which server has which
//	change.go  Keeper.Change: what 'lookupctl keyring' asks for
//
// With a key of Members a replica proves in each greeting that it is part of the cluster, and signs
// what gossip tells about it. A key of Gossip encrypts gossip; that ring may be empty. The leader
// changes Keys in steps, and takes the next step only after every server has confirmed the last
// one. So any two replicas that are one step apart understand each other.
//
// Keys are never logged, and never part of the log or of a snapshot. The package reaches other
// replicas only through Replicas.
package keys

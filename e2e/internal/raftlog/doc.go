// Package raftlog opens the Raft log of a stopped replica, to read it or to pad it with entries.
package raftlog

package view

import (
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Role returns the role of the replica with the given id:
//
//	leader   it is the leader
//	voter    it votes
//	reader   it does not vote, because it was started as a reader
//	joining  it does not vote yet
//	none     it is not a server of this cluster
func (v *View) Role(id string) api.Role {
	server, in := v.Servers()[id]
	return roleOf(server, in, v.Term().Leader, v.IsReader(id))
}

// roleOf returns the role of a server, or "none" if in is false.
func roleOf(server raft.Server, in bool, leader string, reader bool) api.Role {
	switch {
	case !in:
		return api.RoleNone
	case string(server.ID) == leader:
		return api.RoleLeader
	case server.Suffrage == raft.Voter:
		return api.RoleVoter
	case reader:
		return api.RoleReader
	}
	return api.RoleJoining
}

// IsReader reports whether a replica was started not to vote. The book knows it when gossip does
// not reach that replica.
func (v *View) IsReader(id string) bool {
	if id == v.Data.ID {
		return v.Reader
	}
	return v.Port.Book.Get(id).Reader
}

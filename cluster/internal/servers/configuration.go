package servers

import (
	"maps"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

// Configuration provides queries on Raft's latest configuration, which may not be committed yet. A
// method blocks only if it takes a context.
type Configuration struct {
	// own is this replica's ID.
	own  string
	raft ConfigurationSource
	// asker checks whether other replicas respond.
	asker peers.Asker
}

// ConfigurationSource supplies Raft's latest configuration. *raft.Raft implements it.
type ConfigurationSource interface {
	GetConfiguration() raft.ConfigurationFuture
}

// NewConfiguration returns the Configuration of r. ownID is this replica's ID.
func NewConfiguration(ownID string, r ConfigurationSource, a peers.Asker) *Configuration {
	return &Configuration{ownID, r, a}
}

// All returns all servers by ID.
func (c *Configuration) All() map[string]raft.Server {
	servers := make(map[string]raft.Server)
	for _, s := range c.raft.GetConfiguration().Configuration().Servers {
		servers[string(s.ID)] = s
	}
	return servers
}

// ServerIDs returns the IDs of all servers, including this replica.
func (c *Configuration) ServerIDs() map[string]bool {
	ids := make(map[string]bool)
	for id := range c.All() {
		ids[id] = true
	}
	return ids
}

// OtherServers returns the sorted IDs of all servers except this replica.
func (c *Configuration) OtherServers() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.All())), func(id string) bool { return id == c.own })
}

// Voters returns the IDs of all voters, including this replica.
func (c *Configuration) Voters() map[string]bool {
	voters := make(map[string]bool)
	for id, server := range c.All() {
		if server.Suffrage == raft.Voter {
			voters[id] = true
		}
	}
	return voters
}

// OtherVoters returns the IDs of all voters except this replica.
func (c *Configuration) OtherVoters() []string {
	voters := c.Voters()
	delete(voters, c.own)
	return slices.Collect(maps.Keys(voters))
}

// Removed reports whether this replica was removed from its cluster, as far as it knows.
func (c *Configuration) Removed() bool { return isRemoved(c.own, c.All()) }

// isRemoved reports whether the given ID is missing from a configuration. The result is false for
// an empty configuration, because that means that the replica has not joined a cluster yet.
func isRemoved(id string, servers map[string]raft.Server) bool {
	_, in := servers[id]
	return !in && len(servers) > 0
}

// SoleServer reports whether this replica is the only server of its cluster.
func (c *Configuration) SoleServer() bool {
	servers := c.All()
	return len(servers) == 1 && !isRemoved(c.own, servers)
}

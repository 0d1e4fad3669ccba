package doctor

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Restart is the verdict on whether a replica can safely be stopped now.
type Restart struct {
	Name string `json:"name"`
	Can  bool   `json:"can"`
	// Leads is true if the replica is the leader.
	Leads bool `json:"leads"`
	// Reasons explains why the replica must not be stopped.
	Reasons []string `json:"reasons"`
	// FailedFetches names the other replicas from which an nsqd could not fetch a new topic's channels. It
	// does not affect Can, because a rolling restart may be the cure.
	FailedFetches []string `json:"failed_fetches,omitempty"`
}

// CanRestart checks whether the named replica can be stopped. The cluster must be able to afford that
// (see findings.WhyUnsafe), and every nsqd must be connected to another replica. If
// single is true, the nsqds are configured with one address that the replicas share. A connection
// to any replica is then enough.
func CanRestart(s *api.Status, nsqds []api.Nsqd, name string, single bool) (Restart, error) {
	r := Restart{Name: name, Leads: s.Leader == name, Reasons: []string{}}
	i := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.Name == name && m.Role != api.RoleNone })
	// A member's name is empty until this replica has heard of it, and an unset shell variable must not select it.
	if i < 0 || name == "" {
		var names []string
		for _, m := range s.Members {
			names = append(names, m.Name)
		}
		return r, fmt.Errorf("no replica is named %s; members: %s", name, output.Abbreviate(names, maxNames))
	}
	r.Reasons = append(r.Reasons, findings.WhyUnsafe(s, findings.Outage{Restart: name})...)
	alive := make(map[string]bool)
	for j, m := range s.Members {
		if j != i && m.Alive {
			alive[m.Name] = true
		}
	}
	which := "another"
	if single {
		alive[name], which = true, "any"
	}
	if lost := disconnected(nsqds, alive); len(lost) > 0 {
		reason := fmt.Sprintf("%s not connected to %s replica: %s",
			nsqdsAre(len(lost)), which, output.Abbreviate(lost, maxNames))
		if !single {
			reason += " (an nsqd reconnects within 30 s; if it knows no other replica, " +
				"run `lookupctl enroll --all --keep`, or pass --single if it uses a load balancer)"
		}
		r.Reasons = append(r.Reasons, reason)
	}
	r.Can = len(r.Reasons) == 0
	return r, nil
}

// nsqdsAre returns "1 nsqd is" or "N nsqds are".
func nsqdsAre(n int) string {
	if n == 1 {
		return "1 nsqd is"
	}
	return findings.Count(n, "nsqd") + " are"
}

// disconnected returns the nsqds that have no live session with any of the given replicas.
func disconnected(nsqds []api.Nsqd, replicas map[string]bool) (lost []string) {
	for _, n := range nsqds {
		if !slices.ContainsFunc(n.Sessions, func(s api.Session) bool { return !s.Orphan && replicas[s.Replica] }) {
			lost = append(lost, net.JoinHostPort(n.BroadcastAddress, strconv.Itoa(n.TCPPort)))
		}
	}
	return lost
}

// NotConnected checks that each listed nsqd (host:tcp_port) is connected to a replica. It returns a
// message that names the unconnected nsqds, or nil if there are none.
func NotConnected(listed []string, nsqds []api.Nsqd) []string {
	connected := make(map[string]bool)
	for _, n := range nsqds {
		address := net.JoinHostPort(n.BroadcastAddress, strconv.Itoa(n.TCPPort))
		connected[address] = slices.ContainsFunc(n.Sessions, func(s api.Session) bool { return !s.Orphan })
	}
	missing := slices.DeleteFunc(slices.Clone(listed), func(address string) bool { return connected[address] })
	if len(missing) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s not connected to any replica: %s",
		nsqdsAre(len(missing)), output.Abbreviate(missing, maxNames))}
}

package doctor

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Restart is the verdict on whether a replica can safely be stopped now.
type Restart struct {
	Name string `json:"name"`
	Can  bool   `json:"can"`
	// Leads is true if the replica is the leader. Transferring leadership first avoids an election.
	Leads bool `json:"leads"`
	// Reasons explains why the replica must not be stopped.
	Reasons []string `json:"reasons"`
}

// CanRestart checks whether the named replica can be stopped. The remaining voters must form a
// quorum that could elect a leader in time, and every nsqd must be connected to another replica. If
// single is true, the nsqds are configured with one address that the replicas share. A connection
// to any replica is then enough.
func CanRestart(s *api.Status, nsqds []api.Nsqd, name string, single bool) (Restart, error) {
	r := Restart{Name: name, Leads: s.Leader == name, Reasons: []string{}}
	i := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.Name == name && m.Role != api.RoleNone })
	if i < 0 {
		var names []string
		for _, m := range s.Members {
			names = append(names, m.Name)
		}
		return r, fmt.Errorf("no replica is named %s; members: %s", name, joinNames(names))
	}
	if s.Leader == "" {
		r.Reasons = append(r.Reasons, "no leader is known")
	}
	voters, healthy, alive := 0, 0, map[string]bool{}
	var unfit []string
	for j, m := range s.Members {
		if m.Role.Votes() {
			voters++
		}
		if j != i && m.Alive {
			alive[m.Name] = true
		}
		if why := findings.CannotLead(m); j != i && m.Role.Votes() && why == "" {
			healthy++
		} else if j != i && m.Role.Votes() {
			unfit = append(unfit, m.Name+": "+why)
		}
	}
	if needed := voters/2 + 1; s.Members[i].Role.Votes() && healthy < needed {
		r.Reasons = append(r.Reasons,
			fmt.Sprintf("without it %s healthy, but quorum needs %d (%s)",
				countIs(healthy, "voter"), needed, cmp.Or(joinNames(unfit), "it is the only voter")))
	}
	if len(r.Reasons) == 0 && slices.Contains(s.Voting.Critical, name) {
		r.Reasons = append(r.Reasons, "quorum would be lost, because the other voters cannot reach each other")
	}
	if single {
		alive[name] = true
	}
	if lost := disconnected(nsqds, alive); len(lost) > 0 && single {
		r.Reasons = append(r.Reasons,
			fmt.Sprintf("%s not connected to any replica: %s", countIs(len(lost), "nsqd"), joinNames(lost)))
	} else if len(lost) > 0 {
		r.Reasons = append(r.Reasons,
			fmt.Sprintf("%s not connected to another replica: %s", countIs(len(lost), "nsqd"), joinNames(lost)))
	}
	r.Can = len(r.Reasons) == 0
	return r, nil
}

func countIs(n int, thing string) string {
	if n == 1 {
		return "1 " + thing + " is"
	}
	return findings.Count(n, thing) + " are"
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

// StillJoining returns a reason for each live replica that is waiting to become a voter.
func StillJoining(s *api.Status) (reasons []string) {
	for _, m := range s.Members {
		if m.Alive && !m.Leaving && m.Health != api.HealthOtherCluster &&
			(m.Role == api.RoleJoining || m.Role == api.RoleNone) {
			reasons = append(reasons, m.Name+" does not vote yet")
		}
	}
	return reasons
}

// Unsettled returns the reasons to wait before replacing the next nsqlookupd with a replica. It
// ignores voters that are down, because an operator who rolls back a migration stops a voter and
// starts nsqlookupd in its place.
func Unsettled(s *api.Status) []string {
	switch {
	case s.WaitingFor != "":
		return []string{s.Name + " is waiting: " + s.WaitingFor}
	case s.Leader == "":
		return []string{"no leader is known"}
	}
	reasons := StillJoining(s)
	for _, m := range s.Members {
		if why := findings.CannotLead(m); m.Alive && m.Role.Votes() && why != "" {
			reasons = append(reasons, m.Name+": "+why)
		}
	}
	return reasons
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
		countIs(len(missing), "nsqd"), joinNames(missing))}
}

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

// votes reports whether a replica votes.
func votes(m api.Member) bool { return m.Role.Votes() }

// Restart says whether a replica may be stopped now.
type Restart struct {
	Name    string   `json:"name"`
	Can     bool     `json:"can"`
	Leads   bool     `json:"leads"`   // transfer leadership first: that avoids an election
	Reasons []string `json:"reasons"` // why it must not be stopped
}

// CanRestart looks at what is left without a replica: a majority of voters that could win an
// election in time, and a connection of each nsqd to another replica. With single it is enough that
// each nsqd is connected, because the nsqds know only one address.
func CanRestart(s *api.Status, nsqds []api.Nsqd, name string, single bool) (Restart, error) {
	r := Restart{Name: name, Leads: s.Leader == name, Reasons: []string{}}
	i := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.Name == name && m.Role != api.RoleNone })
	if i < 0 {
		var names []string
		for _, m := range s.Members {
			names = append(names, m.Name)
		}
		return r, fmt.Errorf("no replica is called %s; members: %s", name, list(names))
	}
	if s.Leader == "" {
		r.Reasons = append(r.Reasons, "no leader is known")
	}
	voters, healthy, alive := 0, 0, map[string]bool{}
	var others []string // why they do not count
	for j, m := range s.Members {
		if votes(m) {
			voters++
		}
		if j != i && m.Alive {
			alive[m.Name] = true
		}
		if why := findings.CannotLead(m); j != i && votes(m) && why == "" {
			healthy++
		} else if j != i && votes(m) {
			others = append(others, m.Name+": "+why)
		}
	}
	if needed := voters/2 + 1; votes(s.Members[i]) && healthy < needed {
		r.Reasons = append(r.Reasons,
			fmt.Sprintf("without it %s healthy, and changes need %d (%s)",
				are(healthy, "voter"), needed, cmp.Or(list(others), "no other votes")))
	}
	if len(r.Reasons) == 0 && slices.Contains(s.Voting.Critical, name) { // the others do not all reach each other
		r.Reasons = append(r.Reasons, "without it changes stop, because other voters do not reach each other")
	}
	if single {
		alive[name] = true
	}
	if lost := cutOff(nsqds, alive); len(lost) > 0 && single {
		r.Reasons = append(r.Reasons,
			fmt.Sprintf("%s not connected to any replica: %s", are(len(lost), "nsqd"), list(lost)))
	} else if len(lost) > 0 {
		r.Reasons = append(r.Reasons,
			fmt.Sprintf("%s not connected to another replica: %s", are(len(lost), "nsqd"), list(lost)))
	}
	r.Can = len(r.Reasons) == 0
	return r, nil
}

func are(n int, thing string) string {
	if n == 1 {
		return "1 " + thing + " is"
	}
	return findings.Count(n, thing) + " are"
}

// cutOff returns the nsqds without a connection to one of the replicas.
func cutOff(nsqds []api.Nsqd, replicas map[string]bool) (lost []string) {
	for _, n := range nsqds {
		if !slices.ContainsFunc(n.Sessions, func(s api.Session) bool { return !s.Orphan && replicas[s.Replica] }) {
			lost = append(lost, net.JoinHostPort(n.BroadcastAddress, strconv.Itoa(n.TCPPort)))
		}
	}
	return lost
}

// StillJoining returns a reason for each living replica that is to vote and does not yet.
func StillJoining(s *api.Status) (reasons []string) {
	for _, m := range s.Members {
		if m.Alive && !m.Leaving && m.Health != api.HealthOtherCluster && (m.Role == api.RoleJoining || m.Role == api.RoleNone) {
			reasons = append(reasons, m.Name+" does not vote yet")
		}
	}
	return reasons
}

// Unsettled returns why the cluster is not ready for the next nsqlookupd to be replaced. A voter that
// is down does not count, because it may be the very machine that was rolled back.
func Unsettled(s *api.Status) []string {
	switch {
	case s.WaitingFor != "":
		return []string{s.Name + " is waiting: " + s.WaitingFor}
	case s.Leader == "":
		return []string{"no leader is known"}
	}
	reasons := StillJoining(s)
	for _, m := range s.Members {
		if why := findings.CannotLead(m); m.Alive && votes(m) && why != "" {
			reasons = append(reasons, m.Name+": "+why)
		}
	}
	return reasons
}

// NotConnected returns a reason if some of the listed nsqds (host:tcp_port) are connected to no replica.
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
	return []string{fmt.Sprintf("%s not connected to any replica: %s", are(len(missing), "nsqd"), list(missing))}
}

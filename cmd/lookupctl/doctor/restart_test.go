package doctor

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// threeVoters returns the status of three healthy voters, led by r1.
func threeVoters() api.Status {
	s := api.Status{Name: "r1", Leader: "r1"}
	for _, name := range []string{"r1", "r2", "r3"} {
		s.Members = append(s.Members, api.Member{
			Name:    name,
			Role:    "voter",
			Alive:   true,
			Health:  "healthy",
			Version: "0.2.0",
			Addresses: api.Addresses{
				TCP:     name + ":4160",
				HTTP:    name + ":4161",
				Cluster: "10.0.0." + name[1:] + ":4162",
				Gossip:  "10.0.0." + name[1:] + ":4163",
			},
		})
	}
	s.Members[0].Role = "leader"
	return s
}

// nsqd returns an nsqd on the named host that is connected to the given replicas.
func nsqd(name string, replicas ...string) api.Nsqd {
	n := api.Nsqd{BroadcastAddress: name, TCPPort: 4150, HTTPPort: 4151}
	for _, r := range replicas {
		r, orphan := strings.CutSuffix(r, " orphan")
		n.Sessions = append(n.Sessions, api.Session{
			Replica:       r,
			RemoteAddress: "10.0.0.9:5000",
			Hostname:      name,
			Orphan:        orphan,
		})
	}
	return n
}

// reports returns a change that adds a problem to a status, and nothing else.
func reports(kind, what string, where ...string) func(*api.Status) {
	return func(s *api.Status) {
		s.Findings = append(s.Findings, api.Finding{Severity: api.Problem, Kind: kind, What: what, Where: where})
	}
}

func TestCanRestart(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*api.Status)
		nsqds  []api.Nsqd
		single bool
		want   string // a substring of the reasons, or "" if the restart is safe
	}{
		"all healthy": {nsqds: []api.Nsqd{nsqd("a", "r1", "r2"), nsqd("b", "r2", "r3")}},
		"no leader":   {change: func(s *api.Status) { s.Leader = "" }, want: "no leader is known"},
		"another is dead": {
			change: func(s *api.Status) { s.Members[2].Alive = false },
			want:   "without it 1 voter is healthy, but quorum needs 2",
		},
		"another is not ready": {
			change: func(s *api.Status) { s.Members[2].Health = "its disk is full" },
			want:   "1 voter is healthy",
		},
		"another is far behind": {
			change: func(s *api.Status) { s.Members[2].Lag = 5000 },
			want:   "1 voter is healthy",
		},
		"another's disk hangs": {
			change: func(s *api.Status) { s.Members[2].WriteMS = 1200 },
			want:   "without it 1 voter is healthy, but quorum needs 2 (r3: a write to its disk takes 1.2s)",
		},
		"another's disk is slow": {change: func(s *api.Status) { s.Members[2].WriteMS = 600 }},
		"a cut link": {
			change: func(s *api.Status) { s.Voting.Critical = []string{"r2"} },
			want:   "other voters cannot reach each other",
		},
		"a cut link, which only it bridges with its slow disk": {
			change: func(s *api.Status) {
				s.Members[1].WriteMS = 1200
				reports(diag.Partition, "network partition", "r1", "r3")(s)
			},
			want: "other voters cannot reach each other",
		},
		"it would not start": {
			change: reports(diag.RestartBlocked, "r2 will fail to start: a file is damaged", "r2"),
			want:   "r2 will fail to start",
		},
		"another would not start": {change: reports(diag.RestartBlocked, "r3 will fail to start", "r3")},
		"its certificate has expired": {
			change: reports(diag.Certificate, "1 TLS certificate has expired: for other replicas", "r2"),
			want:   "certificate has expired",
		},
		"another's certificate has expired": {
			change: reports(diag.Certificate, "1 TLS certificate has expired: for other replicas", "r3"),
			want:   "(r3: 1 TLS certificate has expired)",
		},
		"another's certificate for clients has expired": {
			change: func(s *api.Status) {
				reports(diag.Certificate, "1 TLS certificate has expired: for clients", "r3")(s)
				s.Findings[0].Cause = api.CauseClientExpiry
			},
		},
		"another keeps restarting": {
			change: reports(diag.Restarting, "r3 keeps restarting", "r3"),
			want:   "(r3: r3 keeps restarting)",
		},
		"replication is stalled": {
			change: reports(diag.ReplicationStalled, "large packets are being dropped", "r1"),
			want:   "large packets",
		},
		"a restart is the cure": {change: reports(diag.Address, "an unreachable address", "r1", "r2", "r3")},
		"it is dead itself":     {change: func(s *api.Status) { s.Members[1].Alive = false }},
		"a reader":              {change: func(s *api.Status) { s.Members[1].Role = "reader" }},
		"only voter": {
			change: func(s *api.Status) { s.Members[0].Role, s.Members[2].Role = "reader", "reader" },
			want:   "0 voters are healthy, but quorum needs 1",
		},
		"an nsqd only there": {
			nsqds: []api.Nsqd{nsqd("a", "r2"), nsqd("b", "r1")},
			want:  "1 nsqd is not connected to another replica: a:4150",
		},
		"an orphan elsewhere": {
			nsqds: []api.Nsqd{nsqd("a", "r1 orphan", "r2")},
			want:  "`lookupctl enroll --all --keep`",
		},
		"one address, only there": {nsqds: []api.Nsqd{nsqd("a", "r2")}, single: true},
		"one address, not back": {
			nsqds:  []api.Nsqd{nsqd("a", "r3 orphan")},
			single: true,
			want:   "1 nsqd is not connected to any replica: a:4150",
		},
		"other replica just died": {
			change: func(s *api.Status) { s.Members[0].Role, s.Members[0].Alive = "reader", false },
			nsqds:  []api.Nsqd{nsqd("a", "r1", "r2")},
			want:   "a:4150",
		},
		"connected to a dead name": {nsqds: []api.Nsqd{nsqd("a", "r7", "r2")}, want: "a:4150"},
	} {
		s := threeVoters()
		if c.change != nil {
			c.change(&s)
		}
		got, err := CanRestart(&s, c.nsqds, "r2", c.single)
		reasons := strings.Join(got.Reasons, "; ")
		if err != nil || got.Can != (c.want == "") || !strings.Contains(reasons, c.want) {
			t.Errorf("%s: %+v, %v; want %q", name, got, err, c.want)
		}
	}
	s := threeVoters()
	if _, err := CanRestart(&s, nil, "r9", false); err == nil || !strings.Contains(err.Error(), "r1, r2, r3") {
		t.Errorf("unknown replica: %v", err)
	}
	unnamed := api.Status{Members: []api.Member{{ID: "4", Role: api.RoleVoter}}}
	if got, err := CanRestart(&unnamed, nil, "", false); err == nil {
		t.Errorf("an empty name selects a member: %+v", got)
	}
	if got, _ := CanRestart(&s, nil, "r1", false); !got.Leads || !got.Can {
		t.Errorf("leader: %+v", got)
	}
}

package findings

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const ms = time.Millisecond

var now = time.Date(2026, 2, 28, 12, 0, 0, 0, time.UTC)

// three returns three healthy voters of the cluster of r1, which leads. Their ids are 1, 2 and 3,
// and their round trips take 1 ms.
func three() Facts {
	f := Facts{Now: now, SlowWrite: 200 * ms, Reports: make(map[string]Report)}
	f.Status = api.Status{Name: "r1", ID: "1", Role: "leader", Leader: "r1", Ready: true}
	for i, name := range []string{"r1", "r2", "r3"} {
		f.join(name, "voter")
		for _, other := range []string{"r1", "r2", "r3"} {
			if other != name {
				f.Links = append(f.Links, Link{From: name, To: other, RoundTrip: ms, Timeout: 300 * ms})
			}
		}
		f.Status.Members[i].Addresses = api.Addresses{
			HTTP:    name + ":4161",
			Cluster: name + ":4162",
			Gossip:  name + ":4163",
		}
	}
	f.Status.Members[0].Role = "leader"
	return f
}

// join adds a healthy member.
func (f *Facts) join(name, role string) *api.Member {
	id := strings.TrimPrefix(name, "r")
	f.Status.Members = append(f.Status.Members, api.Member{
		Name:    name,
		ID:      id,
		Role:    api.Role(role),
		Alive:   true,
		Health:  "healthy",
		Version: "0.3.0",
		Fitness: api.Fitness{WriteMS: 2},
	})
	f.Reports[id] = Report{
		UptimeMS:  time.Hour.Milliseconds(),
		ClockMS:   now.UnixMilli(),
		MaxFiles:  65536,
		OpenFiles: 20,
		DataPath:  "/data",
	}
	return &f.Status.Members[len(f.Status.Members)-1]
}

// lose makes a member answer nobody.
func (f *Facts) lose(i int, health string) {
	f.Status.Members[i].Alive, f.Status.Members[i].Health, f.Status.Members[i].GoneMS = false, api.Health(health), 5000
	delete(f.Reports, f.Status.Members[i].ID)
}

// fail makes a member not ready.
func (f *Facts) fail(i int, fault, health string) {
	f.Status.Members[i].Health = api.Health(health)
	f.say(i, func(r *Report) { r.Fault = fault })
}

// say changes what a member says of itself.
func (f *Facts) say(i int, change func(*Report)) {
	r := f.Reports[f.Status.Members[i].ID]
	change(&r)
	f.Reports[f.Status.Members[i].ID] = r
}

// cut makes members refuse each other.
func (f *Facts) cut(why string, a, b int) {
	f.refuse(a, why, b)
	f.refuse(b, why, a)
}

// refuse makes a member refuse others.
func (f *Facts) refuse(i int, why string, others ...int) {
	f.say(i, func(r *Report) {
		r.Refused = maps.Clone(r.Refused)
		if r.Refused == nil {
			r.Refused = make(map[string]string)
		}
		for _, other := range others {
			r.Refused[f.Status.Members[other].ID] = why
		}
	})
}

// validUntil sets the end of the certificates for other replicas.
func (f *Facts) validUntil(end time.Time) {
	for i := range f.Status.Members {
		f.Status.Members[i].ClusterTLS.Until = end
	}
}

// leaderless takes the leader away.
func (f *Facts) leaderless(since time.Duration) {
	f.Status.Leader, f.Status.Members[0].Role, f.Status.LeaderlessMS = "", "voter", since.Milliseconds()
}

// causes have the findings that each of them must give: severity, kind, replicas, and parts of the
// text, separated by |.
var causes = map[string]struct {
	change  func(*Facts)
	want    []string
	summary string // a part of the title and of the text, separated by |
}{
	"healthy": {
		change:  func(*Facts) {},
		summary: "All is well|3 of 3 voters are healthy, and 1 more may fail. r1 leads.",
	},

	"one is dead": {func(f *Facts) {
		f.lose(2, "gone")
	}, []string{"problem|replica_down|r3|r3 is down|changes stop when one more voter fails|`lookupctl remove r3`"},
		"It works, but r3 is down|2 of 3 voters are healthy, and no other may fail"},
	"cut off": {func(f *Facts) {
		f.leaderless(time.Minute)
		f.lose(1, "gone")
		f.lose(2, "gone")
		f.cut(Silent, 0, 1)
		f.cut(Silent, 0, 2)
	}, []string{"problem|replica_down|r2, r3|r2 and r3 do not answer|or cut off|no changes can be made at r1"},
		"Changes are stopped"},
	"one is silent": {func(f *Facts) {
		f.lose(2, "does not answer")
	}, []string{"problem|replica_down|r3|r3 does not answer|may be down, paused, or cut off"},
		"It works, but r3 does not answer"},
	"two are dead": {func(f *Facts) {
		f.lose(1, "gone")
		f.lose(2, "gone")
		f.leaderless(time.Minute)
		f.fail(0, NoLeader, "has heard no leader for 20s")
	},
		[]string{
			"problem|replica_down|r2, r3|r2 and r3 are down|changes are stopped, because they need 2 voters|`raftlookupd recover -help`"},
		"Changes are stopped, lookups go on|1 of 3 voters"},
	"a reader is dead": {func(f *Facts) {
		f.join("r4", "reader")
		f.lose(3, "gone")
	}, []string{"warning|replica_down|r4|it does not vote"}, "look at this soon"},
	"an election": {
		change:  func(f *Facts) { f.leaderless(time.Second) },
		summary: "A new leader is being elected",
	},
	"a long election": {func(f *Facts) {
		f.leaderless(4 * time.Second)
	}, []string{"problem|no_leader||no leader is elected|cluster ports"}, "Changes are stopped"},
	"a stranger": {
		change: func(f *Facts) { m := f.join("r4", "none"); m.Alive, m.Version, m.WriteMS = false, "0.1.0", 300 },
	},
	"of no cluster": {func(f *Facts) {
		f.Status.Role, f.Status.WaitingFor = "none", "for 2 more replicas"
	}, []string{"problem|no_cluster|r1|r1 is part of no cluster: for 2 more replicas|`lookupctl join"},
		"r1 is part of no cluster|For 2 more replicas."},
	"of a cluster over slow links": {func(f *Facts) {
		f.Status.Role, f.Status.ClusterID = "none", "d88c"
		f.Links = []Link{{
			From:      "r1",
			To:        "r2",
			RoundTrip: 400 * time.Millisecond,
			Timeout:   300 * time.Millisecond,
			Needed:    2 * time.Second,
		}}
	}, []string{"problem|no_cluster|r1|r1 has heard no leader of its cluster yet",
		"warning|short_raft_timeout|r1, r2|`-raft-timeout 2s`"}, "r1 has heard no leader of its cluster yet"},
	"refused": {func(f *Facts) {
		f.Status.Role, f.Status.WaitingFor = "none", "r2 refuses this replica: its name is taken"
		f.say(0, func(r *Report) { r.Fault = NoCluster })
	}, []string{"problem|no_cluster|r1|its name is taken|waiting does not help"}, "r1 is part of no cluster"},
	"another one is refused": {func(f *Facts) {
		f.join("r4", "none").Addresses.HTTP = "h4:4161"
		f.fail(3, NoCluster, "is refused by the cluster that it is to join")
	}, []string{"warning|no_cluster|r4|r4 at h4:4161 is to join, but is refused"}, "soon"},
	"a new one waits": {
		change: func(f *Facts) { f.join("r4", "none"); f.fail(3, NoLeader, "has not caught up since its start") },
	},
	"one of another cluster": {func(f *Facts) {
		f.join("r4", "none").Health = api.HealthOtherCluster
	}, []string{"note|no_cluster|r4|r4 is part of another cluster|may join the wrong"}, "All is well"},
	"started without -join at first": {func(f *Facts) {
		f.join("r4", "none").Health = api.HealthOtherCluster
		f.Status.WaitingFor = "it is the only replica of its own cluster"
	}, []string{"problem|no_cluster|r1|r1 is a cluster of its own, without r4|`lookupctl join ADDRESS`"},
		"It works, but r1 is a cluster of its own"},
	"the same with topics": {func(f *Facts) {
		f.join("r4", "none").Health = api.HealthOtherCluster
		f.Status.WaitingFor, f.Status.Registry.Topics = "it is the only replica of its own cluster", 1
	}, []string{"problem|no_cluster|r1|have the others join it; otherwise move its data away"},
		"r1 is a cluster of its own"},
	"of no cluster yet": {
		change:  func(f *Facts) { f.Status.Role = "none"; f.say(0, func(r *Report) { r.UptimeMS = 900 }) },
		summary: "r1 is part of no cluster",
	},
	"not ready": {func(f *Facts) {
		f.fail(1, "", "is stopping")
	}, []string{"problem|not_ready|r2|r2 is not ready: it is stopping|one more voter"},
		"It works, but r2 is not ready"},
	"just started": {change: func(f *Facts) {
		f.fail(1, "", "has not caught up since its start")
		f.say(1, func(r *Report) { r.UptimeMS = 900 })
	}},
	"full disk": {func(f *Facts) {
		f.fail(2, DiskFull, "its disk is full")
	}, []string{"problem|disk_full|r3|the disk of r3 is full|changes stop when one more|`df -h /data`"},
		"the disk of r3 is full|2 of 3 voters are healthy, and no other may fail"},
	"two full disks": {func(f *Facts) {
		f.fail(1, DiskFull, "its disk is full")
		f.fail(2, DiskFull, "its disk is full")
		f.leaderless(time.Minute)
	}, []string{"problem|disk_full|r2|changes are stopped", "problem|disk_full|r3"}, "Changes are stopped"},
	"another registry": {func(f *Facts) {
		f.fail(1, Diverged, "its registry differs from the leader's")
		f.Status.Members[1].Divergences = 1
	}, []string{"problem|registry_differs|r2|mv /data /data.old"}, "registry of r2 differs"},
	"with a space in its data path": {func(f *Facts) {
		f.Status.Members[1].Divergences = 1
		f.say(1, func(r *Report) { r.DataPath = "/my data" })
	}, []string{`problem|registry_differs|r2|mv '\''/my data'\'' '\''/my data.old'\''; systemctl start`},
		"registry of r2 differs"},
	"far behind, of release 0.2.0": {func(f *Facts) {
		f.Status.Members[1].Lag = FarBehind
		f.say(1, func(r *Report) { *r = Report{} })
	}, []string{"warning|behind|r2"}, "soon"},
	"far behind": {func(f *Facts) {
		f.Status.Members[1].Lag = FarBehind
	}, []string{"warning|behind|r2"}, "soon"},
	"only in gossip": {func(f *Facts) {
		f.Status.Members[1].Health = "not in gossip"
	}, []string{"problem|cut_link|r2|gossip does not reach r2|port 4163"}, "It works, but gossip does not reach r2"},
	"stuck": {func(f *Facts) {
		f.say(1, func(r *Report) { r.PendingMS = 10000 })
	}, []string{"warning|stuck_changes|r2"}, "soon"},
	"uncommitted lookups": {func(f *Facts) {
		f.say(1, func(r *Report) { r.Overlay, r.PendingMS = true, 10000 })
	}, []string{"warning|uncommitted_lookups|r2"}, "soon"},

	"a clock": {func(f *Facts) {
		f.say(2, func(r *Report) { r.ClockMS += 3599990 })
	}, []string{"warning|wrong_clock|r3|the clock of r3 is 1h0m ahead|on r3: `sudo timedatectl"}, "soon"},
	"the own clock": {func(f *Facts) {
		f.Now = now.Add(-time.Hour)
		f.say(0, func(r *Report) { r.ClockMS -= 3600000 })
		f.Status.Members[1].ClusterTLS.Until = now.Add(RenewBefore + time.Minute) // by the clock of the others
	}, []string{"warning|wrong_clock|r1|the clock of r1 is 1h0m behind"}, "soon"},
	"a clock that shuts others out": {func(f *Facts) {
		f.fail(2, Partition, "cannot connect to the leader: TLS")
		f.say(2, func(r *Report) { r.ClockMS += 1e12 })
		f.cut(Certificate, 0, 2)
		f.cut(Certificate, 1, 2)
	},
		[]string{"problem|wrong_clock|r3|certificates count as ended"}, "the clock of r3"},
	"a clock that shuts others out for long": {func(f *Facts) {
		f.validUntil(now.Add(365 * 24 * time.Hour))
		f.refuse(0, SeenExpired, 2)
		f.refuse(1, SeenExpired, 2)
		f.lose(2, "gone")
	}, []string{"problem|wrong_clock|r3|the clock of r3 is wrong|connections are refused"}, "the clock of r3"},
	"the own clock shuts others out": {func(f *Facts) {
		f.validUntil(now.Add(-24 * time.Hour)) // by the wrong clock
		f.refuse(0, Expired, 1, 2)
		f.lose(1, "gone")
		f.lose(2, "gone")
		f.leaderless(time.Minute)
	}, []string{"problem|wrong_clock|r1|the clock of r1 is wrong|the others may go on without it"},
		"r1 is cut off: the clock of r1 is wrong"},
	"the own clock, and another replica was heard lately": {func(f *Facts) {
		f.validUntil(now.Add(365 * 24 * time.Hour))
		f.refuse(0, Expired, 1, 2)
		f.lose(1, "gone")
		f.say(2, func(r *Report) { r.ClockMS += 1e12 })
		f.leaderless(time.Minute)
	}, []string{"problem|wrong_clock|r1|the clock of r1 is 11574 days behind"}, "the clock of r1 is"},
	"the own clock, and one is dead": {func(f *Facts) {
		f.lose(1, "gone")
		f.join("r4", "reader")
		f.say(0, func(r *Report) { r.ClockMS -= 3600000 })
		f.Now = now.Add(-time.Hour)
	}, []string{"problem|replica_down|r2", "warning|wrong_clock|r1|the clock of r1 is 1h0m behind|on r1: `"},
		"r2 is down"},
	"the clocks that answer": {func(f *Facts) {
		f.lose(1, "gone")
		f.say(2, func(r *Report) { r.ClockMS += 6000 })
	}, []string{"problem|replica_down|r2", "warning|wrong_clock|r1, r3|the clocks of r1 and r3 differ by 6s"},
		"r2 is down"},
	"two clocks": {func(f *Facts) {
		f.say(1, func(r *Report) { r.ClockMS += 6000 })
		f.Status.Members = f.Status.Members[:2]
		f.Status.Members[1].Role = "reader"
	},
		[]string{"warning|wrong_clock|r1, r2|differ by 6s"}, "soon"},

	"the own certificate has ended": {func(f *Facts) {
		f.Status.Members[0].ClusterTLS.Until = now.Add(-time.Hour)
		f.Status.Leader, f.Status.Members[0].Role = "", "voter"
		f.cut(Certificate, 0, 1)
		f.cut(Certificate, 0, 2)
		f.lose(1, "gone")
		f.lose(2, "does not answer")
	}, []string{"problem|certificate|r1|that of r1 for other replicas|no changes can be made at r1|the others may go on"}, "certificates have expired"},
	"one of two refusals is known": {func(f *Facts) {
		f.lose(2, "does not answer")
		f.say(0, func(r *Report) { r.Refused = map[string]string{"3": Certificate} })
	}, []string{"problem|certificate|r3"}, "certificates of r3"},
	"a certificate has ended": {func(f *Facts) {
		f.Status.Members[2].ClusterTLS.Until = now.Add(-time.Hour)
		f.lose(2, "does not answer")
		f.say(0, func(r *Report) { r.Refused = map[string]string{"3": Certificate} })
	}, []string{"problem|certificate|r3|certificates have expired: that of r3 for other replicas|`lookupctl tls renew`"}, "certificates have expired"},
	"certificates end": {func(f *Facts) {
		f.Status.Members[1].ClusterTLS.Until = now.Add(10 * 24 * time.Hour)
		f.say(2, func(r *Report) { r.HTTPUntil = now.Add(11 * 24 * time.Hour) })
	}, []string{"warning|certificate|r2, r3|expire in 10 days: that of r2 for other replicas and that of r3 for clients"}, "soon"},
	"another CA": {func(f *Facts) {
		f.cut(Certificate, 0, 2)
		f.cut(Certificate, 1, 2)
	}, []string{"problem|certificate|r3|do not fit together"}, "certificates of r3"},
	"other keys": {func(f *Facts) {
		f.cut(KeyMismatch, 0, 1)
		f.cut(KeyMismatch, 1, 2)
		f.lose(1, "does not answer")
	}, []string{"problem|other_keys|r2|r2 has other keys"}, "other keys"},
	"other keys that answer": {func(f *Facts) { // as r1 sees it
		for i, key := range []string{"aa", "aa", "bb"} {
			f.Status.Members[i].Key = key
		}
		f.Status.Members[2].Health = "not in gossip"
		f.say(2, func(r *Report) { *r = Report{DataPath: "/data"} })
	}, []string{"problem|other_keys|r3|r3 has other keys|mv /data /data.old"}, "r3 has other keys"},
	"the own keys": {func(f *Facts) { // as r1 sees it
		for i, key := range []string{"bb", "aa", "aa"} {
			f.Status.Members[i].Key = key
		}
		f.Status.Leader, f.Status.Members[0].Role, f.Status.Members[1].LedMS = "", "voter", 5000
		f.fail(0, NotReady, "has not caught up since its start")
		for i := 1; i < 3; i++ {
			f.Status.Members[i].Health = "not in gossip"
			f.say(i, func(r *Report) { *r = Report{} })
		}
	}, []string{"problem|other_keys|r1|r1 has other keys|the cluster goes on|mv /data /data.old"}, "r1 has other keys"},
	"keys of two": {func(f *Facts) {
		f.Status.Members = f.Status.Members[:2]
		f.cut(KeyMismatch, 0, 1)
	}, []string{"problem|other_keys|r1, r2|r1 and r2 have different keys|on r2: ", "warning|number_of_voters"},
		"different keys"},
	"keys replaced now": {change: func(f *Facts) {
		f.Status.Members[1].Key, f.Status.Members[0].Key, f.Status.Members[2].Key = "aa", "aa", "bb"
	}},
	"a cut link": {func(f *Facts) {
		f.cut(Partition, 0, 1)
	}, []string{"problem|cut_link|r1, r2|r1 and r2 do not reach each other|MTU|`sudo nft"},
		"r1 and r2 do not reach each other|no other may fail"},
	"a one-way link": {func(f *Facts) {
		f.say(1, func(r *Report) { r.Refused = map[string]string{"1": Partition} })
	}, []string{"problem|cut_link|r1, r2|r2 does not reach r1"}, "r2 does not reach r1"},
	"the leader is known to others": {func(f *Facts) {
		f.cut(Partition, 0, 1)
		f.leaderless(time.Minute)
		f.Status.Members[1].LedMS = 5000
	}, []string{"problem|cut_link|r1, r2|the cluster goes on"}, "do not reach|r2 leads"},
	"cut from leader": {func(f *Facts) {
		f.cut(Partition, 0, 1)
		f.fail(1, NoLeader, "has heard no leader for 20s")
	}, []string{"problem|cut_link|r1, r2"}, "do not reach"},
	"silent names": {func(f *Facts) {
		f.say(0, func(r *Report) { r.SilentFor = 1 })
		f.say(1, func(r *Report) { r.SilentFor = 1 })
	}, []string{"warning|silent_name_servers|r1, r2"}, "soon"},
	"few files": {func(f *Facts) {
		f.say(0, func(r *Report) { r.MaxFiles = 1024 })
	}, []string{"warning|few_open_files|r1|r1 may open only 1024 files|prlimit"}, "soon"},
	"no files": {func(f *Facts) {
		f.say(0, func(r *Report) { r.OpenFiles = 60000 })
	}, []string{"problem|few_open_files|r1|60000 files open"}, "60000 files"},
	"four voters": {func(f *Facts) {
		f.join("r4", "voter")
	}, []string{"warning|number_of_voters||4 replicas vote, an even number|changes need 3"},
		"soon|4 of 4 voters are healthy, and 1 more"},
	"one voter": {
		change:  func(f *Facts) { f.Status.Members = f.Status.Members[:1] },
		summary: "All is well|One replica runs alone, so lookups end when it does. r1 leads.",
	},
	"one joins": {change: func(f *Facts) { f.Status.Members[2].Role = "joining" }},
	"versions": {func(f *Facts) {
		f.Status.Members[1].Version = "0.10.0"
	}, []string{"warning|different_versions|r1, r3|0.10.0 on r2; 0.3.0 on r1 and r3|install 0.10.0 on r1 and r3|`lookupctl can-restart r1`"}, "soon"},
	"loopback": {func(f *Facts) {
		f.Status.Members[1].Addresses.Cluster = "127.0.1.1:4162"
	}, []string{"problem|wrong_address|r2|r2 announces the address 127.0.1.1:4162"}, "r2 announces"},
	"the same address": {func(f *Facts) {
		f.Status.Members[1].Addresses.HTTP = "r1:4161"
	}, []string{"problem|wrong_address|r1, r2|r1 and r2 announce the same address, r1:4161"}, "same address"},
	"all on one machine": {change: func(f *Facts) {
		for i, port := range []string{"1", "2", "3"} {
			f.Status.Members[i].Addresses = api.Addresses{
				HTTP:    "localhost:416" + port,
				Cluster: "127.0.0.1:417" + port,
				Gossip:  "127.0.0.1:418" + port,
			}
		}
	}},

	"a slow leader": {func(f *Facts) {
		f.Status.Members[0].WriteMS = 412
	}, []string{"warning|slow_disk|r1|a write takes 412ms|r1 leads, so each change|on r1: `iostat"}, "soon"},
	"a slow voter": {func(f *Facts) {
		f.Status.Members[2].WriteMS = 200
	}, []string{"warning|slow_disk|r3|when another voter fails"}, "soon"},
	"a slow reader": {func(f *Facts) {
		f.join("r4", "reader").WriteMS = 300
	}, []string{"warning|slow_disk|r4|lookups there are older"}, "soon"},
	"just in time": {change: func(f *Facts) { f.Status.Members[1].WriteMS = 199 }},
	"slow, and hanging": {func(f *Facts) { f.Status.Members[0].WriteMS, f.Status.Members[1].WriteMS = 300, 1200 },
		[]string{"problem|slow_disk|r2|a write takes 1.2s|could not win an election in time", "warning|slow_disk|r1"},
		"the disk of r2 is slow"},
	"a long link": {func(f *Facts) { f.Links[1].RoundTrip, f.Links[1].Needed = 401*ms, 2*time.Second },
		[]string{
			"warning|short_raft_timeout|r1, r2, r3|a round trip from r1 to r3 takes 401ms|start r1, r2, r3 with this flag|`-raft-timeout 2s`"}, "soon"},
	"the others do not answer": {func(f *Facts) {
		f.Links = []Link{{From: "r2", To: "r1", RoundTrip: 401 * ms, Needed: time.Second, Timeout: 300 * ms}}
	},
		[]string{"warning|short_raft_timeout|r1, r2|start r1, r2 with"}, "soon"},
	"the timeout suffices": {change: func(f *Facts) {
		for i := range f.Links {
			f.Links[i].RoundTrip, f.Links[i].Needed, f.Links[i].Timeout = 401*ms, 2*time.Second, 2*time.Second
		}
	}},
	"one was not restarted": {func(f *Facts) {
		for i := range f.Links {
			f.Links[i].RoundTrip, f.Links[i].Needed, f.Links[i].Timeout = 401*ms, 2*time.Second, 2*time.Second
		}
		f.Links[4].Timeout, f.Links[5].Timeout = time.Second, time.Second
	}, []string{"warning|short_raft_timeout|r3|`-raft-timeout 2s`"}, "soon"},
	"temporary folders": {func(f *Facts) {
		f.say(2, func(r *Report) { r.Temporary = true })
		f.say(0, func(r *Report) { r.Temporary = true })
	},
		[]string{
			"warning|temporary_data_path|r1|r1 keeps its data in a temporary folder|a restart forgets|`-data-path /",
			"warning|temporary_data_path|r3"}, "soon"},
	"ports in use": {func(f *Facts) { f.Closed = "listen tcp 0.0.0.0:4162: bind: address already in use" },
		[]string{
			"warning|closed_cluster_ports|r1|no other replica can join r1|0.0.0.0:4162: bind|it serves alone|`-cluster-address "}, "soon"},

	"an nsqd went": {func(f *Facts) {
		f.Registry.Gone = []GoneNsqd{{"n1:4150", now.Add(-time.Hour), nil}, {"n2:4150", now.Add(-2 * time.Second), nil}}
	},
		[]string{
			"warning|nsqd_gone||1 nsqd went, and did not come back: n1:4150 at 11:00:00 UTC|no lookupd can know how many"}, "soon"},
	"with the last copy of a topic": {func(f *Facts) {
		f.Registry.Gone, f.Registry.Idle = []GoneNsqd{{"n1:4150", now.Add(-time.Hour), []string{"orders"}}},
			[]string{"clicks", "orders"}
	}, []string{"problem|nsqd_gone||no nsqd has the topic orders now",
		"note|topic_without_nsqd||1 topic has channels, but no nsqd: clicks"}, "1 nsqd went"},
	"all replicas have just started": {change: func(f *Facts) {
		f.Registry.Idle = []string{"orders"}
		for i := range f.Status.Members {
			f.say(i, func(r *Report) { r.UptimeMS = 29_000 })
		}
	}},
	"one has just started": {func(f *Facts) {
		f.Registry.Idle = []string{"orders"}
		f.say(0, func(r *Report) { r.UptimeMS = 29_000 })
	}, []string{"note|topic_without_nsqd||1 topic has channels, but no nsqd: orders"}, "All is well"},
	"more nsqds than the history has": {func(f *Facts) {
		f.Registry.MoreGone = true
		for range 6 {
			f.Registry.Gone = append(f.Registry.Gone, GoneNsqd{"n1:4150", now.Add(-time.Minute), nil})
		}
		f.Registry.Gone = append(f.Registry.Gone, GoneNsqd{"n2:4150", now.Add(-time.Hour), []string{"orders"}})
	}, []string{"problem|nsqd_gone||at least 7 nsqds went, and did not come back: n2:4150 at 11:00:00 UTC, n1:4150 at 11:59:00 UTC"}, "at least 7 nsqds went"},
	"a topic deleted here only": {func(f *Facts) {
		f.say(0, func(r *Report) { r.Deleted = []Deleted{{Topic: "a b", Nsqd: "n2:4151"}} })
		f.say(1, func(r *Report) {
			r.Deleted = []Deleted{{Topic: "a b", Nsqd: "n2:4151"}, {Topic: "a b", Nsqd: "n1:4151"}}
		})
	}, []string{"warning|deleted_topic||n1:4151 and n2:4151 still have it|`curl -X POST 'http://n1:4151/topic/delete?topic=a+b'`"}, "soon"},
	"a topic that many nsqds still have": {func(f *Facts) {
		f.say(0, func(r *Report) { r.Deleted = []Deleted{{"t", "n1:4151", true}} })
	},
		[]string{"warning|deleted_topic||n1:4151 and others still have it|topic=t'`"}, "soon"},
	"an nsqd at 0.0.0.0": {func(f *Facts) {
		f.Registry.Addresses = []WrongNsqd{{"0.0.0.0:4150", "web1", "it is no address"}}
	}, []string{"problem|nsqd_address||the nsqd 0.0.0.0:4150 on web1"}, "0.0.0.0"},
	"two nsqds at one address": {func(f *Facts) {
		f.Status.Registry.Conflicts = []api.Conflict{{
			Producer: "q:4150",
			Claims: []api.Claim{{
				Hostname:      "web1",
				RemoteAddress: "10.0.0.1:9",
				Replica:       "r2",
			}, {Hostname: "web2", RemoteAddress: "10.0.0.2:9", Replica: "r2"}},
		}}
	}, []string{"warning|nsqd_address|r2|q:4150: web1 (10.0.0.1:9, at r2) and web2"}, "soon"},
	"nsqds without channels": {func(f *Facts) {
		f.say(1, func(r *Report) { r.Lacking = 2 })
	}, []string{"problem|nsqd_without_channels|r2|2 nsqds did not get the channels"}, "2 nsqds"},
	"a replica that nsqds do not know": {func(f *Facts) {
		f.Registry.Unused = []string{"r3", "r9"}
	}, []string{"warning|not_enrolled|r3|`lookupctl enroll --all`"}, "soon"},
}

func TestOf(t *testing.T) {
	for name, c := range causes {
		f := three()
		c.change(&f)
		found := Of(f)
		f.Status.Findings, f.Status.Voting = found, VotingOf(f)
		if sum := Summarize(&f.Status); c.summary != "" {
			title, text, _ := strings.Cut(c.summary, "|")
			if !strings.Contains(sum.Title, title) || !strings.Contains(sum.Text, text) {
				t.Errorf("%s: summary %+v, want %q", name, sum, c.summary)
			}
		}
		if found == nil || len(found) != len(c.want) {
			t.Errorf("%s: %+v, want %q", name, found, c.want)
			continue
		}
		for i, got := range found {
			text := strings.Join([]string{string(got.Severity), got.Kind, strings.Join(got.Where, ", "),
				got.What, got.Why, got.Do}, "|")
			for part := range strings.SplitSeq(c.want[i], "|") {
				if !strings.Contains(text, part) || got.Why == "" || !slices.Contains(Kinds(), got.Kind) ||
					strings.Count(got.Do, "`")%2 != 0 {
					t.Errorf("%s: %q lacks %q", name, text, part)
				}
			}
		}
	}
}

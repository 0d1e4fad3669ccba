package clustertest

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// announceTime is long enough for replicas to record each other's starts and addresses.
const announceTime = 3 * time.Second

func join(r replica, address string) error { return r.Post("/cluster/join?address=" + address) }

// listen opens a port for another program on a machine.
func (w *world) listen(m *simnet.Machine, port int) net.Listener {
	l, err := m.Host().Listen("tcp", fmt.Sprint(":", port))
	w.Must(err)
	w.T.Cleanup(func() { _ = l.Close() })
	return l
}

// A standalone replica whose cluster port is taken reports a finding, and refuses to join a cluster.
func TestReplicaWithoutClusterPortsServesAlone(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1")
		w.listen(r.Machine, clusterPort)
		w.start(r)
		if found := w.status(r).Findings; !slices.ContainsFunc(found, func(f api.Finding) bool {
			return f.Kind == diag.ClosedPorts
		}) {
			w.Errorf("findings %v", found)
		}
		w.checkError(join(r, "10.9.9.9:4163"), ":4162", "in use")
	})
}

// Without gossip the cluster port is of no use, and another replica on the machine may need it.
func TestReplicaWithoutItsGossipPortReleasesTheClusterPort(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1")
		w.listen(r.Machine, gossipPort)
		w.start(r)
		w.listen(r.Machine, clusterPort)
	})
}

func TestReplicaWithPeersNeedsItsClusterPorts(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		peer := w.startJoining("r2")
		w.awaitVoter(peer, r)
		time.Sleep(announceTime)
		w.Must(r.Stop())
		w.listen(r.Machine, clusterPort)
		w.Must(r.Start())
		w.awaitExit(r, "this replica has peers ("+w.status(peer).Addresses.Gossip+")")
	})
}

// blockDiscovery makes all gossip and the replicas' DNS queries fail from now on.
func (w *world) blockDiscovery() {
	w.Net.SetNormal(simnet.Link{BlockedPorts: []uint16{gossipPort}})
	for _, r := range w.Replicas() {
		r.Machine.SetDNS(simnet.DNSFailing)
	}
}

// move restarts a replica at a new IP address.
func (w *world) move(r replica) {
	w.Must(r.Stop())
	r.Move()
	address := r.Machine.Addr().String()
	w.Must(r.Start("-cluster-advertise-address="+address, "-gossip-advertise-address="+address))
	w.awaitReady(r)
}

// The replicas restart at new addresses one after another. They find each other because each
// announces its start to the others, which store its address.
func TestAllReplicasMoveWithoutGossip(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		time.Sleep(announceTime)
		w.blockDiscovery()
		for round := range 2 {
			for _, r := range c {
				w.move(r)
				w.create(r, fmt.Sprint("moved-", r, "-", round))
			}
		}
		w.agree(c)
		for _, m := range w.status(c.AwaitLeader()).Members {
			if m.Name == "" || m.Version == "" || m.Addresses.Cluster == "" || m.Addresses.Gossip == "" {
				w.Errorf("the status lacks details of a member that gossip does not see: %+v", m)
			}
		}
	})
}

// One replica is cut off while another restarts at a new address, and then the third stops. The
// first two commit changes, although gossip has told neither about the other.
func TestQuorumFormsWithoutGossip(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		time.Sleep(announceTime)
		w.blockDiscovery()
		w.Partition(c[0])
		w.move(c[2])
		w.Heal()
		w.Must(c[1].Stop())
		w.create(c.AwaitLeader(), "afterwards")
		w.agree(c)
		w.checkTopics(c[0], "afterwards")
	})
}

// responding returns the address of a server that sends each client the same response and disconnects.
func (w *world) responding(name, response string) string {
	l := w.listen(w.AddMachine(name), 5000)
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Read(make([]byte, 4096))
			_, _ = fmt.Fprint(c, response)
			_ = c.Close()
		}
	}()
	return name + ":5000"
}

// A replica that is told to join a wrong port reports what listens there, and which port to use instead.
func TestJoinAtAWrongPort(t *testing.T) {
	simulate(t, func(w *world) {
		at := w.status(w.startOne()).Addresses
		web := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: time.Minute}
		defer web.Close()
		go web.Serve(w.listen(w.AddMachine("web"), 80))
		nsqd := w.responding("nsqd", "\x00\x00\x00\x12\x00\x00\x00\x01E_BAD_PROTOCOL")
		lookupd := w.responding("lookupd", "\x00\x00\x00\x02OK")
		isClusterPort := "the cluster port of a replica, not a gossip port: join " + at.Gossip

		newcomer := w.AddReplica("r2", "-join=r1:1")
		w.Must(newcomer.Start())
		for address, want := range map[string]string{
			at.HTTP:    "an HTTP port, not a gossip port: join " + at.Gossip,
			"web:80":   "an HTTP port, not a gossip port: gossip is on port 4163",
			at.Cluster: isClusterPort,
			nsqd:       "the TCP port of an nsqd, not a gossip port: gossip is on port 4163",
			lookupd:    "the TCP port of a lookupd, not a gossip port: gossip is on port 4163",
			"r1:1":     "no replica responds at gossip address",
		} {
			w.checkError(join(newcomer, address), want)
		}
		for address, want := range map[string]string{
			at.Cluster:     isClusterPort,
			"unknown:4163": "unknown has no IP address",
		} {
			w.Must(newcomer.Stop())
			w.Must(newcomer.Start("-join=" + address))
			w.awaitWaitingFor(newcomer, want)
		}
	})
}

// A replacement starts while the name that it broadcasts still leads to the old machine.
func TestNewcomerAdvertisesAnotherMachine(t *testing.T) {
	for name, old := range map[string]func(*world, cluster) *simnet.Machine{
		"a replica":     func(_ *world, c cluster) *simnet.Machine { return c[2].Machine },
		"a closed port": func(w *world, _ cluster) *simnet.Machine { return w.AddMachine("old") },
		"no response": func(w *world, _ cluster) *simnet.Machine {
			m := w.AddMachine("old")
			m.PowerOff()
			return m
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(3)
				wrong := old(w, c).Addr().String()
				w.Net.SetName("fixed", wrong)
				r := w.startJoining("r4", "-broadcast-address=fixed")
				for range 3 {
					time.Sleep(20 * time.Second)
					out, _ := w.Lookupctl(w.Operator, "--addr=r1,r4", "doctor")
					if !containsAll(out, wrong+":4163", "-cluster-advertise-address", "-gossip-advertise-address") ||
						strings.Contains(out, "join ADDRESS") {
						w.Fatalf("doctor prints: %s", out)
					}
				}
				own := r.Machine.Addr().String()
				w.restart(r, "-cluster-advertise-address="+own, "-gossip-advertise-address="+own)
			})
		})
	}
}

func TestJoinIsAdvisedWhereItHelps(t *testing.T) {
	simulate(t, func(w *world) {
		w.startOne()
		w.start(w.AddReplica("other"))
		for name, join := range map[string]string{"no-cluster": "r1:1", "two-clusters": "r1,other"} {
			r := w.AddReplica(name, "-join="+join)
			w.launch(r)
			time.Sleep(20 * time.Second)
			w.awaitReport(r, "`lookupctl join ADDRESS`")
		}
	})
}

// checkAdvertises waits until all replicas see r at its machine's address.
func (w *world) checkAdvertises(c cluster, r replica) {
	for _, observer := range c {
		w.awaitStatus(observer, r.Name()+" has its new address", func(s api.Status) bool {
			return slices.ContainsFunc(s.Members, func(m api.Member) bool {
				return m.Name == r.Name() && m.Addresses.Gossip == fmt.Sprint(r.Machine.Addr(), ":", gossipPort)
			})
		})
	}
}

func TestAddressChangesWhileTheReplicaRuns(t *testing.T) {
	for name, move := range map[string]func(*world, cluster) cluster{
		"follower": func(_ *world, c cluster) cluster {
			r := follower(c)
			r.Move()
			return cluster{r}
		},
		"leader, with a stale DNS record": func(w *world, c cluster) cluster {
			r := c.AwaitLeader()
			r.Machine.SetAddrs(w.NewAddress())
			return cluster{r}
		},
		"all": func(_ *world, c cluster) cluster {
			for _, r := range c {
				r.Move()
			}
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(3)
				moved := move(w, c)
				time.Sleep(20 * time.Second)
				for _, r := range moved {
					w.Net.SetName(r.Name(), r.Machine.Addr().String()) // The test's client needs the name.
					w.checkAdvertises(c, r)
					w.Must(r.Post("/topic/create?topic=" + r.Name()))
				}
				w.awaitAllWell(c)
			})
		})
	}
}

// A restart would close the client ports, and then wait for the disk.
func TestAddressChangesWhileTheDiskHangs(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r := follower(c)
		r.Disk.Hang()
		time.Sleep(10 * time.Second)
		r.Move()
		time.Sleep(20 * time.Second)
		_, err := r.Get("/topics")
		w.Must(err)
		r.Disk.Repair()
		time.Sleep(20 * time.Second)
		w.checkAdvertises(c, r)
	})
}

// A standalone replica has no reason to restart until another replica wants to join it.
func TestAddressOfAStandaloneReplicaChanges(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		r.Move()
		time.Sleep(10 * time.Second)
		if starts := countLines(r, "replica started"); starts != 1 {
			w.Errorf("the replica has started %d times", starts)
		}
		c := cluster{r, w.AddReplica("r2", "-join=r1")}
		w.launch(c[1])
		w.AwaitWithin(time.Minute, "the second replica joins", c.Healthy)
	})
}

func TestConfiguredAddressIsLost(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r := follower(c)
		old := r.Machine.Addr().String()
		w.restart(r, "-cluster-advertise-address="+old)
		r.Move()
		w.awaitProblem(r, "an address that its machine no longer has: "+old)
		r.MoveTo(old)
		w.awaitAllWell(c)
	})
}

// A replica reaches the others, but they cannot connect to it.
func TestReplicaThatCannotCommitIsNotHealthy(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r := follower(c)
		for _, other := range c.Without(r) {
			w.Net.SetOneWay(other.Machine, r.Machine, simnet.Link{FilteredPorts: []uint16{clusterPort}})
		}
		time.Sleep(30 * time.Second)
		if s := w.status(r); s.Summary.Severity != api.Problem || s.Voting.Able != 2 || s.Voting.MayFail != 0 {
			w.Errorf("the summary is %+v", s.Summary)
		}
	})
}

package clustertest

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/daemon"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

var (
	loopbackOnly = []string{"-tcp-address=127.0.0.1:4160", "-http-address=127.0.0.1:4161"}
	secondPorts  = []string{"-name=second", "-tcp-address=:5160", "-http-address=:5161", "-cluster-address=:5162",
		"-gossip-address=:5163"}
)

// checkClusterPorts checks whether the operator's machine can connect to the cluster ports at an address.
func (w *world) checkClusterPorts(ip any, wantOpen bool) {
	for _, port := range []int{clusterPort, gossipPort} {
		c, err := w.Operator.Host().DialContext(w.T.Context(), "tcp", fmt.Sprint(ip, ":", port))
		if err == nil {
			_ = c.Close()
		}
		if (err == nil) != wantOpen {
			w.Errorf("%s:%d: got %v, want open to be %v", ip, port, err, wantOpen)
		}
	}
}

// startPrivate starts a replica that the operator's machine may be unable to ask whether it is ready.
func (w *world) startPrivate(r replica) {
	w.Must(r.Start())
	time.Sleep(announceTime)
	w.Must(r.Err())
}

func TestLoopbackOnlyReplicaStaysPrivate(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1", loopbackOnly...)
		w.startPrivate(r)
		w.checkClusterPorts(r.Machine.Addr(), false)
		stranger := w.startJoining("r2")
		w.awaitWaitingFor(stranger, "-bootstrap-expect=1", "-cluster-firewalled")
		w.checkError(join(w.startSingle("r3"), "r1"), "-bootstrap-expect=1", "-cluster-firewalled")

		// A replica on the same machine can join, and that does not open the ports at the next start.
		second := w.Install(r.Machine, append(secondPorts, "-join=127.0.0.1:4163")...)
		w.start(second)
		w.awaitVoter(second, second)
		time.Sleep(2 * announceTime)
		w.stop(r)
		w.startPrivate(r)
		w.checkClusterPorts(r.Machine.Addr(), false)
		w.create(second, "orders")
	})
}

func TestClusterPortsFollowTheClientPorts(t *testing.T) {
	const inner, outer = "10.9.0.1", "198.51.100.1"
	for _, c := range []struct {
		tcp, http    string
		inner, outer bool
	}{
		{inner, inner, true, false},
		{inner, "127.0.0.1", false, false},
		{"", "127.0.0.1", false, false},
		{"localhost", inner, false, false},
		{outer, inner, true, false},
		{outer, outer, false, true},
		{inner, outer, false, false},
		{"127.0.0.1", "0.0.0.0", false, false},
		{"", inner, true, false},
		{"", "", true, true},
	} {
		t.Run(c.tcp+" and "+c.http, func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.Install(w.Net.Add("r1", inner, outer), "-tcp-address="+c.tcp+":4160",
					"-http-address="+c.http+":4161")
				w.startPrivate(r)
				w.checkClusterPorts(inner, c.inner)
				w.checkClusterPorts(outer, c.outer)
				if c.inner || c.outer {
					w.start(w.AddReplica("r2", "-join="+map[bool]string{true: inner, false: outer}[c.inner]))
				}
			})
		})
	}
}

func TestRestrictedStandaloneReplicaCanGrow(t *testing.T) {
	simulate(t, func(w *world) {
		token := w.requireToken("secret")
		r := w.AddReplica("r1", token)
		r.Token = "secret"
		w.start(r)
		w.create(r, "orders")
		w.checkClusterPorts(r.Machine.Addr(), false)
		w.checkNoWarning(10*time.Second, r)

		w.restart(r, "-cluster-firewalled")
		peer := w.AddReplica("r2", token, "-cluster-firewalled", "-join=r1")
		peer.Token = "secret"
		w.start(peer)
		w.awaitVoter(peer, r)
		if topics, err := peer.Topics(); !slices.Equal(topics, []string{"orders"}) {
			w.Errorf("the new replica has %q: %v", topics, err)
		}
	})
}

// The manual's roll-out of mTLS passes through prefer.
func TestRestrictedClusterCanAdoptTLS(t *testing.T) {
	simulate(t, func(w *world) {
		c, tls := w.startWithToken(3), w.requireTLS()
		prefer := append(slices.Clone(tls), "-cluster-tls=prefer")
		w.stop(c[0])
		w.checkError(c[0].Start(prefer...), "-cluster-firewalled")
		w.start(c[0])
		for _, flags := range [][]string{append(prefer, "-cluster-firewalled"), tls} {
			for _, r := range c {
				w.restart(r, flags...)
				w.agree(c)
			}
		}
		w.create(c[0], "orders")
	})
}

func TestClusterTLSKeepsTheClusterPortsOpen(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1", append(w.requireTLS(), loopbackOnly...)...)
		w.startPrivate(r)
		w.checkClusterPorts(r.Machine.Addr(), true)
	})
}

// The first replica of a cluster needs no cluster settings, so only its data path knows of the others.
func TestStoredPeersNeedProtectedClusterPorts(t *testing.T) {
	for _, wait := range []time.Duration{0, 2 * announceTime} {
		t.Run(fmt.Sprint("killed after ", wait), func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.startOne()
				peer := w.startJoining("r2")
				w.awaitVoter(peer, r)
				time.Sleep(wait)
				r.Kill()
				r.Flags = []string{"-http-address=127.0.0.1:4161"}
				w.Must(r.Start())
				err := w.awaitExit(r, "belongs to a cluster", "-cluster-firewalled")
				if !errors.As(err, new(daemon.FileError)) {
					w.Errorf("a supervisor would restart the replica after %v", err)
				}
				r.Flags = append(r.Flags, "-cluster-firewalled")
				w.startPrivate(r)
				w.checkClusterPorts(r.Machine.Addr(), true)
				w.create(peer, "orders")
			})
		})
	}
}

// Others can join at the address of a private HTTP port, but the next start would open all interfaces.
func TestRefusalOfTheNextStartIsAnnounced(t *testing.T) {
	simulate(t, func(w *world) {
		m := w.AddMachine("r1")
		r := w.Install(m, fmt.Sprint("-http-address=", m.Addr(), ":4161"))
		w.start(r)
		w.awaitVoter(w.startJoining("r2"), r)
		w.awaitReport(r, diag.RestartBlocked, "belongs to a cluster", "-cluster-firewalled")
	})
}

func TestRestrictedReplicaJoinsOnlyWithProtectedPorts(t *testing.T) {
	simulate(t, func(w *world) {
		member, r := w.startOne(), w.startSingle("r2", "-allow-nsqd=10.0.0.0/8")
		w.checkError(join(r, "r1"), "-allow-nsqd", "-cluster-firewalled")
		time.Sleep(announceTime)
		w.checkClusterPorts(r.Machine.Addr(), false)

		w.restart(r, "-cluster-firewalled")
		w.Must(join(r, "r1"))
		w.awaitVoter(r, member)
	})
}

package clustertest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

var (
	loopbackOnly = []string{"-tcp-address=127.0.0.1:4160", "-http-address=127.0.0.1:4161"}
	secondPorts  = []string{"-name=second", "-tcp-address=:5160", "-http-address=:5161", "-cluster-address=:5162",
		"-gossip-address=:5163"}
)

const openPortsWarning = "open more widely"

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
		w.awaitWaitingFor(stranger, "-cluster-address", "-gossip-address")
		w.checkError(join(w.startSingle("r3"), "r1"), "-cluster-address", "-gossip-address")

		// A replica on the same machine can join, and that does not open the ports at the next start.
		second := w.Install(r.Machine, append(secondPorts, "-join=127.0.0.1")...)
		w.start(second)
		w.awaitVoter(second, second)
		time.Sleep(2 * announceTime)
		w.stop(r)
		w.startPrivate(r)
		w.checkClusterPorts(r.Machine.Addr(), false)
		w.create(second, "orders")
		if n := countLines(r, openPortsWarning); n != 0 {
			w.Errorf("%d warnings about open ports", n)
		}
	})
}

func TestClusterPortsFollowTheHTTPPort(t *testing.T) {
	const inner, outer = "10.9.0.1", "198.51.100.1"
	for _, c := range []struct {
		tcp, http    string
		inner, outer bool
	}{
		{inner, inner, true, false},
		{inner, "127.0.0.1", false, false},
		{"", "127.0.0.1", false, false},
		{"localhost", inner, true, false},
		{outer, inner, true, false},
		{inner, outer, false, true},
		{"127.0.0.1", "0.0.0.0", true, true},
		{"", inner, true, false},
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

func TestReplicaOfAClusterWarnsOfWiderPorts(t *testing.T) {
	keyFile := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(keyFile, []byte("Ql0aIMVe2dVCqkGBfDyf2A==\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for flag, warnings := range map[string]int{
		"-join=r2":                      1,
		"-bootstrap-expect=3":           1,
		"-cluster-address=0.0.0.0:4162": 1,
		"-gossip-advertise-address=r1":  1,
		"-gossip-key-file=" + keyFile:   0,
	} {
		t.Run(filepath.Base(flag), func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.AddReplica("r1", append(loopbackOnly, flag)...)
				w.startPrivate(r)
				w.checkClusterPorts(r.Machine.Addr(), true)
				if n := countLines(r, openPortsWarning); n != warnings {
					w.Errorf("%d warnings, want %d", n, warnings)
				}
			})
		})
	}
}

func TestClusterTLSKeepsTheClusterPortsOpen(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1", append(w.requireTLS(), loopbackOnly...)...)
		w.startPrivate(r)
		w.checkClusterPorts(r.Machine.Addr(), true)
	})
}

// The first replica of a cluster needs no cluster settings, so only its data path knows of the others.
func TestStoredPeersKeepTheClusterPortsOpen(t *testing.T) {
	for _, wait := range []time.Duration{0, 2 * announceTime} {
		t.Run(fmt.Sprint("killed after ", wait), func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.startOne()
				peer := w.startJoining("r2")
				w.awaitVoter(peer, r)
				time.Sleep(wait)
				r.Kill()
				r.Flags = []string{"-http-address=127.0.0.1:4161"}
				w.startPrivate(r)
				w.checkClusterPorts(r.Machine.Addr(), true)
				w.awaitLine(r, openPortsWarning)
				w.create(peer, "orders")
			})
		})
	}
}

func TestReplicaWithAuthenticationWarnsOfUnprotectedPorts(t *testing.T) {
	keyFile := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(keyFile, []byte("Ql0aIMVe2dVCqkGBfDyf2A==\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		flags    []string
		warnings int
	}{
		"standalone":       {nil, 1},
		"in a cluster":     {[]string{"-join=r2"}, 1},
		"gossip key":       {[]string{"-gossip-key-file=" + keyFile}, 0},
		"HTTP on loopback": {[]string{"-http-address=127.0.0.1:4161"}, 0},
		"as advised":       {[]string{"-cluster-address=127.0.0.1:4162", "-gossip-address=127.0.0.1:4163"}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				r := w.AddReplica("r1", append(c.flags, w.requireToken("secret"))...)
				w.startPrivate(r)
				if n := countLines(r, "level=WARN", "cluster ports"); n != c.warnings {
					w.Errorf("%d warnings, want %d", n, c.warnings)
				}
			})
		})
	}
}

// postFrom sends a request to a replica's loopback address from its own machine.
func (w *world) postFrom(m *simnet.Machine, target string) error {
	c, err := m.Host().DialContext(w.T.Context(), "tcp", "127.0.0.1:4161")
	w.Must(err)
	w.T.Cleanup(func() { _ = c.Close() })
	_, err = fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: localhost\r\n\r\n", target)
	return err
}

func TestPrivateReplicaCanBeToldToJoin(t *testing.T) {
	simulate(t, func(w *world) {
		member, r := w.startOne(), w.AddReplica("r2", loopbackOnly...)
		w.startPrivate(r)
		w.Must(w.postFrom(r.Machine, "/cluster/join?address=r1"))
		w.awaitLine(r, openPortsWarning)
		w.awaitLine(member, "r2", "voter")
	})
}

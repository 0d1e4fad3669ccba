package clustertest

import (
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

func tlsFlags(mode api.TLSMode, files certs.Files) []string {
	return []string{
		"-cluster-tls=" + string(mode),
		"-cluster-tls-name=" + certstest.Cluster,
		"-cluster-tls-ca=" + files.CA,
		"-cluster-tls-cert=" + files.Cert,
		"-cluster-tls-key=" + files.Key,
	}
}

// requireTLS returns the flags that make replicas require TLS, with a certificate from a new CA.
func (w *world) requireTLS() []string {
	return tlsFlags(api.TLSRequire, certstest.New(w.T, "ours").Replica(w.T))
}

// reissue writes a new certificate from ca. It also replaces the trusted CAs, unless trusted is nil.
func (w *world) reissue(files certs.Files, ca certstest.Authority, trusted []byte) {
	certstest.Write(w.T, files, ca.Issue(w.T, time.Now(), certs.RoleOf(certstest.Cluster)), trusted)
}

// reload makes a replica reread its files, and checks that it has found a change.
func (w *world) reload(r replica) {
	before := countLines(r, "reloaded the", "changed=true")
	r.Reload()
	w.Settle()
	if countLines(r, "reloaded the", "changed=true") == before {
		w.Fatalf("%s has reloaded nothing", r)
	}
}

// awaitTLS waits until every replica reports that all members use the given TLS mode and no
// plaintext connections. A connection that was being opened during a reload is replaced only when TLS
// is retried, after a minute.
func (w *world) awaitTLS(c cluster, mode api.TLSMode) {
	for _, r := range c {
		w.awaitStatusWithin(2*time.Minute, r, "all members use TLS", func(s api.Status) bool {
			return len(s.Members) == len(c) && !slices.ContainsFunc(s.Members, func(m api.Member) bool {
				return m.ClusterTLS.Mode != mode || m.ClusterTLS.Plain > 0
			})
		})
	}
}

// checkNeverLogged checks that no replica has logged text, except to report a reload.
func (w *world) checkNeverLogged(c cluster, text string) {
	for _, r := range c {
		if countLines(r, text) > countLines(r, text, "reloaded the") {
			w.Errorf("%s has logged %q", r, text)
		}
	}
}

// A running cluster moves from plaintext to required TLS, one replica at a time.
func TestRollingUpgradeToTLS(t *testing.T) {
	simulate(t, func(w *world) {
		ca := certstest.New(w.T, "ours")
		c := w.startCluster(3)
		w.commitAtEach(c)
		for _, mode := range []api.TLSMode{api.TLSPrefer, api.TLSRequire} {
			for _, r := range c {
				w.restart(r, tlsFlags(mode, ca.Replica(w.T))...)
				w.commitAtEach(c)
			}
			w.awaitTLS(c, mode)
		}
		w.checkNeverLogged(c, "TLS negotiation with a replica failed")
	})
}

// The status shows that a rejected replica has no TLS, and its log says how to fix that.
func TestStatusOfAReplicaWithoutTLS(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3, w.requireTLS()...)
		w.awaitGossipKey(c) // r3 needs the key to announce that it has no TLS.
		w.Must(c[2].Stop())
		c[2].Flags = []string{"-join=r1,r2,r3", "-bootstrap-expect=3"}
		w.Must(c[2].Start())
		w.awaitStatus(c[0], "r3 has no TLS", func(s api.Status) bool {
			return slices.ContainsFunc(s.Members, func(m api.Member) bool {
				return m.Name == "r3" && m.ClusterTLS.Mode == api.TLSOff
			})
		})
		w.awaitLine(c[2], "it has -cluster-tls=require: start this replica with -cluster-tls=prefer")
	})
}

// The CA of a running cluster is replaced, and no connection is rejected meanwhile.
func TestCARotation(t *testing.T) {
	simulate(t, func(w *world) {
		old, next := certstest.New(w.T, "old"), certstest.New(w.T, "new")
		c := w.AddCluster("r", 3)
		var files []certs.Files
		for i, r := range c {
			files = append(files, old.Replica(w.T))
			r.Flags = append(r.Flags, tlsFlags(api.TLSRequire, files[i])...)
		}
		w.awaitTLS(w.form(c), api.TLSRequire)
		for _, write := range []func(certs.Files){
			func(f certs.Files) { certstest.Write(w.T, f, certs.Pair{}, slices.Concat(old.Cert, next.Cert)) },
			func(f certs.Files) { w.reissue(f, next, nil) },
			func(f certs.Files) { certstest.Write(w.T, f, certs.Pair{}, next.Cert) },
		} {
			for i, r := range c {
				write(files[i])
				w.reload(r)
				w.resetConnections(r) // It must reconnect before the others have reloaded.
				w.commitAtEach(c)
			}
		}
		w.checkNeverLogged(c, "certificate")
	})
}

// While TLS is optional, a replica with a wrong certificate uses plaintext until the certificate is
// replaced.
func TestWrongCertificateIsReplaced(t *testing.T) {
	simulate(t, func(w *world) {
		ca := certstest.New(w.T, "ours")
		files := []certs.Files{ca.Replica(w.T), ca.Replica(w.T), certstest.New(w.T, "another").Replica(w.T)}
		c := w.AddCluster("r", 3)
		for i, r := range c {
			r.Flags = append(r.Flags, tlsFlags(api.TLSPrefer, files[i])...)
		}
		w.commitAtEach(w.form(c))
		w.awaitStatus(c[2], "it uses plaintext", func(s api.Status) bool {
			return slices.ContainsFunc(s.Members, func(m api.Member) bool {
				return m.ID == s.ID && m.ClusterTLS.Plain > 0
			})
		})
		w.reissue(files[2], ca, ca.Cert)
		w.reload(c[2])
		w.awaitTLS(c, api.TLSPrefer)
	})
}

// A new replica reports that its certificate is missing or wrong, and joins once it has the right one.
func TestNewReplicaWithoutTheRightCertificate(t *testing.T) {
	simulate(t, func(w *world) {
		ours, wrong := certstest.New(w.T, "ours"), certstest.New(w.T, "other").Replica(w.T)
		first := w.startOne(tlsFlags(api.TLSRequire, ours.Replica(w.T))...)
		w.awaitGossipKey(cluster{first})
		checkReason := func(r replica, want string) {
			w.awaitWaitingFor(r, want)
			w.checkError(join(r, first.GossipAddress()), "NO_ANSWER", want)
		}
		checkReason(w.startJoining("r2"), "this replica has no certificate")
		r := w.startJoining("r3", tlsFlags(api.TLSRequire, wrong)...)
		checkReason(r, "is not signed by a CA in -cluster-tls-ca")
		w.reissue(wrong, ours, ours.Cert)
		w.reload(r)
		w.awaitVoter(r, first)
	})
}

// A replica that waits for its disk needs its certificate to ask the others for channels.
func TestCAIsReplacedWhileAReplicaWaitsForItsDisk(t *testing.T) {
	simulate(t, func(w *world) {
		old, next := certstest.New(w.T, "old"), certstest.New(w.T, "new")
		files := old.Replica(w.T)
		c := w.startCluster(3, tlsFlags(api.TLSRequire, files)...)
		leader, sick := c.AwaitLeader(), follower(c)
		w.create(leader, "jobs/old", "jobs/work")
		w.agree(c)
		w.restartOnBadDisk(diskFaults[len(diskFaults)-1], sick)
		w.reissue(files, next, next.Cert)
		for _, r := range c {
			r.Reload()
		}
		time.Sleep(10 * time.Second)
		w.delete(leader, "jobs/old")
		w.checkChannels(sick, "work")

		sick.Disk.Repair()
		w.awaitAllWell(c)
	})
}

// Removing a CA must also end the connections that exist, or a leaked certificate would keep its access.
func TestRemovedCAEndsReplication(t *testing.T) {
	simulate(t, func(w *world) {
		old, next := certstest.New(w.T, "old"), certstest.New(w.T, "new")
		c, files := w.AddCluster("r", 3), map[replica]certs.Files{}
		for _, r := range c {
			files[r] = old.Replica(w.T)
			r.Flags = append(r.Flags, tlsFlags(api.TLSRequire, files[r])...)
		}
		w.commitAtEach(w.form(c))
		leaked := follower(c)
		others := slices.DeleteFunc(slices.Clone(c), func(r replica) bool { return r == leaked })
		for _, r := range others {
			w.reissue(files[r], next, next.Cert)
			w.reload(r)
		}
		w.create(others.AwaitLeader(), "secret")
		time.Sleep(time.Second)
		if slices.Contains(leaked.Opened().Applied().TopicNames(), "secret") {
			w.Errorf("%s still receives changes", leaked)
		}
	})
}

func TestRefusedHTTPSCertificateIsReported(t *testing.T) {
	simulate(t, func(w *world) {
		ca := certstest.New(w.T, "ours")
		files := ca.Replica(w.T)
		r := w.startOne("-tls-cert="+files.Cert, "-tls-key="+files.Key, "-tls-required=false")
		certstest.Write(w.T, files, ca.Issue(w.T, time.Now().AddDate(0, 0, 9), "r1"), nil)
		w.awaitReport(r, "restart_blocked", "r1 will lose its TLS clients", "not valid yet")
		w.reissue(files, ca, nil)
		w.awaitReport(r, "All is well")
	})
}

func TestOldRootInTheCertificateFileIsAWarning(t *testing.T) {
	simulate(t, func(w *world) {
		old, root, err := certs.NewAuthority("old", time.Now().AddDate(-11, 0, 0))
		w.Must(err)
		ca := certstest.Authority{Authority: old}
		files, pair := ca.Replica(w.T), ca.Issue(w.T, time.Now(), "r1")
		pair.Cert = append(pair.Cert, root.Cert...)
		certstest.Write(w.T, files, pair, nil)
		r := w.startOne("-tls-cert="+files.Cert, "-tls-key="+files.Key, "-tls-required=false")
		w.awaitReport(r, "warning", "includes a CA that is not valid now", "of r1's certificate for clients")
	})
}

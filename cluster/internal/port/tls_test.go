package port

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

func (n *testNetwork) startTLS(id string, settings *certs.Peers) *testPort {
	n.t.Helper()
	return n.start(replica{id: id, cluster: "c", tls: settings})
}

// call connects to a replica, and reports whether the connection uses TLS.
func call(t *testing.T, from, to *testPort) (secure bool, err error) {
	t.Helper()
	c, err := from.dial(KindCall, to)
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	if err := echoes(c); err != nil {
		t.Error(err)
	}
	if _, ok := c.(*trackedConn).socket.(host.TCPConn); !ok {
		t.Error("socket options cannot reach the socket")
	}
	_, secure = c.(*trackedConn).Conn.(*tls.Conn)
	return secure, nil
}

// certificateCase holds a certificate and, if a replica must reject it, part of the expected error
// message.
type certificateCase struct {
	pair certs.Pair
	want string
}

func certificateCases(t *testing.T, ca certstest.Authority) map[string]certificateCase {
	role, now := certs.RoleOf(certstest.Cluster), time.Now()
	return map[string]certificateCase{
		"good":       {ca.Issue(t, now, role), ""},
		"another CA": {certstest.New(t, "another").Issue(t, now, role), "no CA in -cluster-tls-ca has signed it"},
		"another role": {
			ca.Issue(t, now, "lookup1"),
			"it is not a replica certificate, because it lacks the DNS name replica.test",
		},
		"expired":       {ca.Issue(t, now.Add(-2*certs.LeafValidity), role), "it has expired"},
		"not yet valid": {ca.Issue(t, now.Add(48*time.Hour), role), "it is not valid yet"},
	}
}

// rawConfig returns TLS settings that present the given certificate whatever the peer asks for.
func rawConfig(t *testing.T, ca certstest.Authority, pair certs.Pair) *tls.Config {
	t.Helper()
	loaded, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Cert)
	return &tls.Config{
		RootCAs:              roots,
		ServerName:           certs.RoleOf(certstest.Cluster),
		Certificates:         []tls.Certificate{loaded},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &loaded, nil },
	}
}

func TestAccepterRejectsBadCertificates(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		ca := certstest.New(t, "ours")
		probe, err := request{kind: kindProbe, target: "a", from: Peer{"b", "c"}}.encode()
		if err != nil {
			t.Fatal(err)
		}
		client, _ := n.newHost()
		for name, c := range certificateCases(t, ca) {
			p := n.startTLS("a", ca.Peers(t, true))
			conn := tls.Client(connect(t, client, p.address), rawConfig(t, ca, c.pair))
			if err := conn.Handshake(); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			_, _ = conn.Write(probe)
			var got handshakeReply
			if err := readMessage(conn, &got); (err == nil) != (c.want == "") {
				t.Errorf("%s: got reply %+v, error %v", name, got, err)
			} else if c.want != "" && !certs.IsAlert(err) {
				t.Errorf("%s: the client got no TLS alert: %v", name, err)
			}
			if c.want != "" {
				p.output.AwaitLine(t, c.want)
				p.output.AwaitLine(t, "issued by")
			}
		}
	})
}

func TestDialerRejectsBadCertificates(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		ca := certstest.New(t, "ours")
		for name, c := range certificateCases(t, ca) {
			h, l := n.listen()
			to := startOn(t, h, tls.NewListener(l, rawConfig(t, ca, c.pair)), replica{id: "a", cluster: "c"})
			from := n.startTLS("b", ca.Peers(t, true))
			_, err := call(t, from, to)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%s: got error %v, want %q", name, err, c.want)
			}
			if c.want != "" {
				from.output.AwaitLine(t, c.want)
			}
		}
	})
}

func TestTLSMismatchesAreExplained(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		ca := certstest.New(t, "ours")
		strict, plain := n.startTLS("a", ca.Peers(t, true)), n.startTLS("b", nil)
		plain.Peers.Update("a", func(r *peers.Record) { r.TLS = certs.RequiresTLS })
		if _, err := call(t, plain, strict); err == nil {
			t.Error("a plaintext dialer was accepted")
		}
		plain.output.AwaitLine(t, "start this replica with -cluster-tls=prefer")
		if _, err := call(t, strict, plain); err == nil {
			t.Error("a plaintext accepter was accepted")
		}
		strict.output.AwaitLine(t, "it does not use TLS")

		client, _ := n.newHost()
		for want, sent := range map[string][]byte{
			"and -cluster-tls=require is set": []byte("C"),
			"aborted the handshake":           {0x16, 3, 1, 0, 200, 1},
		} {
			p := n.startTLS("a", ca.Peers(t, true))
			c := connect(t, client, p.address)
			_, _ = c.Write(sent)
			_ = c.(host.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, c)
			p.output.AwaitLine(t, want)
		}
	})
}

func TestTLSNegotiation(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		ca := certstest.New(t, "ours")
		files := ca.Replica(t)
		longAgo := time.Now().Add(-2 * certs.LeafValidity)
		certstest.Write(t, files, ca.Issue(t, longAgo, certs.RoleOf(certstest.Cluster)), nil)
		expired, err := certs.NewPeers(files, certstest.Cluster)
		if err != nil {
			t.Fatal(err)
		}
		settings := map[string]*certs.Peers{
			"off":        nil,
			"prefer":     ca.Peers(t, false),
			"require":    ca.Peers(t, true),
			"distrusted": certstest.New(t, "another").Peers(t, false),
			"expired":    expired,
		}
		for _, c := range []struct{ from, to, want string }{
			{"off", "off", "plain"},
			{"off", "prefer", "plain"},
			{"off", "require", "rejected"},
			{"prefer", "off", "plain"},
			{"prefer", "prefer", "TLS"},
			{"prefer", "require", "TLS"},
			{"prefer", "distrusted", "plain"},
			{"prefer", "expired", "plain"},
			{"require", "off", "rejected"},
			{"require", "prefer", "TLS"},
			{"require", "require", "TLS"},
			{"require", "distrusted", "rejected"},
			{"require", "expired", "rejected"},
			{"expired", "prefer", "plain"},
			{"expired", "require", "rejected"},
		} {
			// The outcome must not depend on what the dialer believes about the accepter.
			for _, believed := range []certs.Use{certs.NoTLS, certs.PrefersTLS} {
				from, to := n.startTLS("a", settings[c.from]), n.startTLS("b", settings[c.to])
				from.Peers.Update("b", func(r *peers.Record) { r.TLS = believed })
				got := "plain"
				secure, err := call(t, from, to)
				if err != nil {
					got = "rejected"
				} else if secure {
					got = "TLS"
				}
				if got != c.want {
					t.Errorf("%s to %s, believed %v: got %s, want %s (%v)", c.from, c.to, believed, got, c.want, err)
				}
				for _, id := range []string{"", "b"} {
					hello, err := from.Probe(t.Context(), id, to.address)
					if (err != nil) != (c.want == "rejected") || (err == nil && hello.Name != "b") {
						t.Errorf("%s probes %s: got %+v, error %v", c.from, c.to, hello, err)
					}
				}
			}
		}
	})
}

// connectDespiteBadCertificate connects to a replica whose certificate comes from another CA. repair
// gives that replica a good certificate.
func connectDespiteBadCertificate(t *testing.T, n *testNetwork) (from, to *testPort, repair func()) {
	t.Helper()
	ca, files := certstest.New(t, "ours"), certstest.New(t, "another").Replica(t)
	settings, err := certs.NewPeers(files, certstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	from, to = n.startTLS("a", ca.Peers(t, false)), n.startTLS("b", settings)
	from.mustDial(t, KindCall, to)
	if got := from.DescribeTLS(); got.Mode != "prefer" || got.Plain != 1 {
		t.Errorf("got %+v, want one plaintext connection", got)
	}
	from.output.AwaitLine(t, "no CA in -cluster-tls-ca has signed it")
	return from, to, func() {
		certstest.Write(t, files, ca.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ca.Cert)
		if changed, err := settings.Reload(); !changed || err != nil {
			t.Fatalf("Reload returned %v, %v", changed, err)
		}
	}
}

func TestDropPlainAfterNewCertificates(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		from, to, repair := connectDespiteBadCertificate(t, n)
		repair()
		plain := from.mustDial(t, KindCall, n.startTLS("without TLS", nil))
		from.ApplyCertificates()
		if err := errors.Join(echoes(plain), plain.Close()); err != nil {
			t.Errorf("the connection to a replica without TLS: %v", err)
		}
		if got := from.DescribeTLS(); got.Plain != 0 {
			t.Errorf("the plaintext connection is still open: %+v", got)
		}
		if secure, err := call(t, from, to); !secure || err != nil {
			t.Errorf("with a good certificate: TLS is %v, error %v", secure, err)
		}
	})
}

// A connection survives new certificates, but not the removal of the CA that vouched for its peer.
func TestConnectionsCloseWithTheirCA(t *testing.T) {
	for _, side := range []string{"dialer", "accepter"} {
		simulateCase(t, side, func(t *testing.T, n *testNetwork) {
			old, next := certstest.New(t, "old"), certstest.New(t, "next")
			files := old.Replica(t)
			settings, err := certs.NewPeers(files, certstest.Cluster)
			if err != nil {
				t.Fatal(err)
			}
			settings.Required = true
			rotating, other := n.startTLS("a", settings), n.startTLS("b", old.Peers(t, true))
			from, to := rotating, other
			if side == "accepter" {
				from, to = other, rotating
			}
			c := from.mustDial(t, KindRaft, to)
			for i, ca := range []certstest.Authority{old, next} {
				certstest.Write(t, files, ca.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ca.Cert)
				if changed, err := settings.Reload(); !changed || err != nil {
					t.Fatalf("Reload returned %v, %v", changed, err)
				}
				rotating.ApplyCertificates()
				if side == "dialer" {
					time.Sleep(HandshakeTimeout) // It tries to replace the connection first.
				}
				if err := echoes(c); (err == nil) != (i == 0) {
					t.Errorf("after reload %d: error %v", i+1, err)
				}
			}
		})
	}
}

// The dialer notices by itself when the other replica's certificate has been repaired.
func TestTLSIsRetried(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		from, _, repair := connectDespiteBadCertificate(t, n)
		stillBad := from.mustDial(t, KindCall, n.startTLS("c", certstest.New(t, "third").Peers(t, false)))
		time.Sleep(tlsRetryInterval + time.Second)
		repair()
		time.Sleep(tlsRetryInterval)
		if got, err := from.DescribeTLS(), echoes(stillBad); got.Plain != 1 || err != nil {
			t.Errorf("want a plaintext connection only to the replica that was not repaired: %+v, %v", got, err)
		}
		_ = stillBad.Close()
		time.Sleep(tlsRetryInterval)
		if _, retrying := from.tlsRetries.Load("c"); retrying {
			t.Error("a replica without connections is still being probed")
		}
	})
}

// Aborting a TLS handshake locally takes effect immediately, and is not reported as a TLS problem.
func TestAbortedTLSHandshake(t *testing.T) {
	closeConns := func(p *Port) { p.open.CloseIf(func(*trackedConn) bool { return true }) }
	for name, abort := range map[string]func(*Port){"port": (*Port).Close, "connection": closeConns} {
		simulateCase(t, name, func(t *testing.T, n *testNetwork) {
			_, hung := n.listen()
			from := n.startTLS("a", certstest.New(t, "ours").Peers(t, true))
			const abortAfter = HandshakeTimeout / 4
			time.AfterFunc(abortAfter, func() { abort(from.Port) })
			began := time.Now()
			_, err := from.DialAddress(t.Context(), KindCall, "b", hung.Addr().String())
			if took := time.Since(began); !errors.Is(err, net.ErrClosed) || took != abortAfter {
				t.Errorf("got error %v after %s", err, took)
			}
			if log := from.output.String(); log != "" {
				t.Errorf("unexpected log: %s", log)
			}
		})
	}
}

// Close must not block when a paused peer has let the socket's buffers fill up, so that TLS cannot
// send its closing alert.
func TestCloseDoesNotWaitForAPausedPeer(t *testing.T) {
	simulate(t, func(t *testing.T, n *testNetwork) {
		ca := certstest.New(t, "ours")
		to := n.startTLS("a", ca.Peers(t, true))
		n.startTLS("b", ca.Peers(t, true)).mustDial(t, KindCall, to)
		socket := to.open.All()[0].socket
		for written := 1; written > 0; written, _ = socket.Write(make([]byte, 1<<20)) {
			_ = socket.SetWriteDeadline(time.Now().Add(time.Second))
		}
		_ = socket.SetWriteDeadline(time.Time{})
		began := time.Now()
		to.Close()
		if took := time.Since(began); took > 0 {
			t.Errorf("Close took %s", took)
		}
	})
}

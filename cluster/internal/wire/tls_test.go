package wire

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/output"
)

// tlsIdentity is a replica that says how it uses TLS.
type tlsIdentity struct {
	identity0
	tls certs.Use
}

func (i tlsIdentity) Hello() peers.Hello {
	return peers.Hello{Replica: peers.Replica{Name: i.ID, TLS: i.tls}}
}

// serving returns a port on loopback, which answers calls with "ok".
func serving(t *testing.T, id string, settings *certs.Peers, alter ...func(*Port)) (*Port, *output.Text) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return servingAt(t, l, id, settings, alter...)
}

func servingAt(
	t *testing.T,
	l net.Listener,
	id string,
	settings *certs.Peers,
	alter ...func(*Port),
) (*Port, *output.Text) {
	t.Helper()
	log := &output.Text{}
	p := NewPort(l, tlsIdentity{identity0{id, "c"}, settings.Use()}, slog.New(slog.NewTextHandler(log, nil)))
	p.TLS = settings
	p.Handle[KindCall] = func(c net.Conn, _ Peer) {
		_, _ = io.WriteString(c, "ok")
		_, _ = io.Copy(io.Discard, c)
		_ = c.Close()
	}
	close(p.Begun)
	for _, f := range alter {
		f(p)
	}
	p.Serve()
	t.Cleanup(func() { p.HangUp(); p.Wait() })
	return p, log
}

// call connects to a replica, and reports whether the connection has TLS.
func call(t *testing.T, from, to *Port) (secure bool, err error) {
	t.Helper()
	c, err := from.Dial(t.Context(), KindCall, to.self.Self().ID, to.Listener.Addr().String())
	if err != nil {
		return false, err
	}
	defer func() { _ = c.Close() }()
	answer := make([]byte, 2)
	if _, err := io.ReadFull(c, answer); err != nil || string(answer) != "ok" {
		t.Errorf("answer %q, %v", answer, err)
	}
	if _, ok := c.(*trackedConn).socket.(*net.TCPConn); !ok {
		t.Error("settings do not reach the socket")
	}
	_, secure = c.(*trackedConn).Conn.(*tls.Conn)
	return secure, nil
}

// badCertificate is a case of TestCertificatesOfOthers.
type badCertificate struct {
	pair certs.Pair
	want string
}

func badCertificates(t *testing.T, ca certstest.Authority) map[string]badCertificate {
	role := certs.RoleOf(certstest.Cluster)
	return map[string]badCertificate{
		"good": {ca.Issue(t, time.Now(), role), ""},
		"another CA": {certstest.New(t, "another").Issue(t, time.Now(), role),
			"no CA in -cluster-tls-ca has signed it"},
		"another role": {ca.Issue(t, time.Now(), "lookup1"),
			"it is not that of a replica, which has the DNS name replica.test"},
		"expired":       {ca.Issue(t, time.Now().Add(-2*certs.LeafValidity), role), "it has expired"},
		"not yet valid": {ca.Issue(t, time.Now().Add(48*time.Hour), role), "it is not valid yet"},
	}
}

// rawConfig returns the settings of a program that shows a certificate, and accepts all certificates of the CA.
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

// A replica refuses clients without a certificate of a replica, and logs the rule that they break.
func TestServerRefusesCertificates(t *testing.T) {
	ca := certstest.New(t, "ours")
	for name, c := range badCertificates(t, ca) {
		t.Run(name, func(t *testing.T) {
			p, log := serving(t, "a", ca.Peers(t, true))
			conn, err := tls.Dial("tcp", p.Listener.Addr().String(), rawConfig(t, ca, c.pair))
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			hello, err := appendMessage(appendText(appendText(appendText([]byte{kindProbe, greetingVersion}, "c"), "a"),
				"b"), peers.Hello{Replica: peers.Replica{Name: "b"}})
			if err != nil {
				t.Fatal(err)
			}
			_, _ = conn.Write(hello)
			var answer greetingAnswer
			if err := readMessage(conn, &answer); (err == nil) != (c.want == "") {
				t.Errorf("the answer is %+v, error %v", answer, err)
			} else if c.want != "" && !certs.IsAlert(err) {
				t.Errorf("the client is not told: %v", err)
			}
			if c.want != "" {
				log.AwaitLine(t, c.want)
				log.AwaitLine(t, "issued by")
			}
		})
	}
}

// A replica refuses servers without a certificate of a replica, and logs the rule that they break.
func TestClientRefusesCertificates(t *testing.T) {
	ca := certstest.New(t, "ours")
	for name, c := range badCertificates(t, ca) {
		t.Run(name, func(t *testing.T) {
			l, err := tls.Listen("tcp", "127.0.0.1:0", rawConfig(t, ca, c.pair))
			if err != nil {
				t.Fatal(err)
			}
			to, _ := servingAt(t, l, "a", nil)
			from, log := serving(t, "b", ca.Peers(t, true))
			if _, err := call(t, from, to); (err == nil) != (c.want == "") ||
				err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
			if c.want != "" {
				log.AwaitLine(t, c.want)
			}
		})
	}
}

func TestBrokenHandshakes(t *testing.T) {
	ca := certstest.New(t, "ours")
	p, _ := serving(t, "a", ca.Peers(t, true))
	plain, plainLog := serving(t, "b", nil)
	plain.Book.Update("a", func(r *peers.Record) { r.TLS = certs.RequiresTLS }) // as gossip says
	if _, err := call(t, plain, p); err == nil {
		t.Error("a plain connection is accepted")
	}
	plainLog.AwaitLine(t, "start this replica with -cluster-tls=prefer")
	other, log := serving(t, "c", ca.Peers(t, true))
	if _, err := call(t, other, plain); err == nil {
		t.Error("a replica without TLS is accepted")
	}
	log.AwaitLine(t, "it speaks no TLS")
	for want, sent := range map[string][]byte{
		"and -cluster-tls=require demands it": []byte("C"),
		"ended the handshake":                 {0x16, 3, 1, 0, 200, 1},
	} {
		p, log := serving(t, "a", ca.Peers(t, true))
		c, err := net.Dial("tcp", p.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write(sent)
		_ = c.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, c)
		_ = c.Close()
		log.AwaitLine(t, want)
	}
}

// The -cluster-tls of both replicas decides whether they connect with TLS.
func TestPlainAndTLS(t *testing.T) {
	ca, foreign := certstest.New(t, "ours"), certstest.New(t, "another")
	f := ca.Replica(t)
	certstest.Write(t, f, ca.Issue(t, time.Now().Add(-2*certs.LeafValidity), certs.RoleOf(certstest.Cluster)), nil)
	expired, err := certs.NewPeers(f, certstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	settings := func(mode string) *certs.Peers {
		switch mode {
		case "off":
			return nil
		case "distrusted":
			return foreign.Peers(t, false)
		case "expired":
			return expired
		}
		return ca.Peers(t, mode == "require")
	}
	for _, c := range []struct{ from, to, want string }{
		{"off", "off", "plain"}, {"off", "prefer", "plain"}, {"off", "require", "refused"},
		{"prefer", "off", "plain"}, {"prefer", "prefer", "TLS"}, {"prefer", "require", "TLS"},
		{"prefer", "distrusted", "plain"},
		{"require", "off", "refused"}, {"require", "prefer", "TLS"}, {"require", "require", "TLS"},
		{"require", "distrusted", "refused"},
		{"expired", "prefer", "plain"}, {"expired", "require", "refused"}, {"prefer", "expired", "plain"},
		{"require", "expired", "refused"},
	} {
		// whether the replica is believed to speak TLS, also wrongly
		for _, known := range []certs.Use{certs.NoTLS, certs.PrefersTLS} {
			from, _ := serving(t, "a", settings(c.from))
			to, _ := serving(t, "b", settings(c.to))
			from.Book.Update("b", func(r *peers.Record) { r.TLS = known })
			secure, err := call(t, from, to)
			got := map[bool]string{true: "TLS", false: "plain"}[secure]
			if err != nil {
				got = "refused"
			}
			if got != c.want {
				t.Errorf("%s to %s, known %v: %s, want %s; %v", c.from, c.to, known, got, c.want, err)
			}
			for _, id := range []string{"", "b"} {
				if said, err := from.Probe(t.Context(), id,
					to.Listener.Addr().String()); (err == nil) != (c.want != "refused") ||
					err == nil && said.Name != "b" {
					t.Errorf("%s asks %s: %+v, %v", c.from, c.to, said, err)
				}
			}
		}
	}
}

// HangUp ends connections in a handshake and those with a paused replica at once.
func TestHangUpWithTLS(t *testing.T) {
	ca := certstest.New(t, "ours")
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	from, _ := serving(t, "a", ca.Peers(t, true))
	dialled := stuckHandshake(t, from, silent)
	start := time.Now()
	from.HangUp()
	if err := <-dialled; err == nil || time.Since(start) > greetingTimeout/2 {
		t.Errorf("after %v: %v", time.Since(start), err)
	}
	to, _ := serving(t, "b", ca.Peers(t, true))
	from, _ = serving(t, "a", ca.Peers(t, true))
	paused, err := from.Dial(t.Context(), KindCall, "b", to.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	all := to.open.All()
	i := slices.IndexFunc(all, func(c *trackedConn) bool {
		return c.RemoteAddr().String() == paused.LocalAddr().String()
	})
	socket := all[i].socket.(*net.TCPConn) // which has no room for an alert when its buffers are full
	for n := 1; n > 0; n, _ = socket.Write(make([]byte, 1<<20)) {
		_ = socket.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	}
	_ = socket.SetWriteDeadline(time.Time{})
	start = time.Now()
	to.HangUp()
	if took := time.Since(start); took > 2*time.Second {
		t.Errorf("HangUp took %v", took)
	}
}

// A replica with a wrong certificate connects without TLS, and with it once the certificate is replaced.
func TestNewCertificatesMakeTLSPossible(t *testing.T) {
	ca := certstest.New(t, "ours")
	foreign := certstest.New(t, "another").Replica(t)
	wrong, err := certs.NewPeers(foreign, certstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	from, log := serving(t, "a", ca.Peers(t, false))
	to, _ := serving(t, "b", wrong)
	c, err := from.Dial(t.Context(), KindCall, "b", to.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	if is := from.DescribeTLS(); is.Mode != "prefer" || is.Plain != 1 {
		t.Errorf("with a wrong certificate: %+v", is)
	}
	log.AwaitLine(t, "no CA in -cluster-tls-ca has signed it")
	certstest.Write(t, foreign, ca.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ca.Cert)
	if changed, err := wrong.Reload(); !changed || err != nil {
		t.Fatalf("changed %v, %v", changed, err)
	}
	from.DropPlain()
	if is := from.DescribeTLS(); is.Plain != 0 {
		t.Errorf("the plain connection is still open: %+v", is)
	}
	if secure, err := call(t, from, to); !secure || err != nil {
		t.Errorf("with a good certificate: TLS %v, %v", secure, err)
	}
}

// A replica with which TLS has failed gets it back without new files on this side.
func TestTLSIsTriedAgain(t *testing.T) {
	ca := certstest.New(t, "ours")
	files := certstest.New(t, "another").Replica(t)
	wrong, err := certs.NewPeers(files, certstest.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	from, _ := serving(t, "a", ca.Peers(t, false), func(p *Port) { p.RetryTLS = 10 * time.Millisecond })
	to, _ := serving(t, "b", wrong)
	c, err := from.Dial(t.Context(), KindCall, "b", to.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	certstest.Write(t, files, ca.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), ca.Cert)
	if changed, err := wrong.Reload(); !changed || err != nil {
		t.Fatalf("changed %v, %v", changed, err)
	}
	eventually.True(t, eventually.Soon, "the plain connection ends", func() error {
		if is := from.DescribeTLS(); is.Plain > 0 {
			return fmt.Errorf("%+v", is)
		}
		return nil
	})
}

// stuckHandshake lets a replica begin a TLS handshake with a listener that does not answer. The
// channel gets the error of Dial.
func stuckHandshake(t *testing.T, from *Port, silent net.Listener) <-chan error {
	t.Helper()
	dialled := make(chan error, 1)
	go func() {
		_, err := from.Dial(t.Context(), KindCall, "b", silent.Addr().String())
		dialled <- err
	}()
	c, err := silent.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := c.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	return dialled
}

// A connection that this replica closes in its TLS handshake is no fault of TLS.
func TestDroppedHandshakeIsNoFault(t *testing.T) {
	silent := listenTCP(t)
	from, log := serving(t, "a", certstest.New(t, "ours").Peers(t, true))
	dialled := stuckHandshake(t, from, silent)
	from.Drop()
	if err := <-dialled; !errors.Is(err, net.ErrClosed) || strings.Contains(log.String(), "cannot agree") {
		t.Errorf("error %v, log %s", err, log)
	}
}

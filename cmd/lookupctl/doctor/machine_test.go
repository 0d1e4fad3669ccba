package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/ports"
)

func TestMachine(t *testing.T) {
	const unusable = "problem a configured file is unusable: "
	used, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = used.Close() }()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("no PEM"), 0o600); err != nil {
		t.Fatal(err)
	}
	own := ports.Free()
	for name, c := range map[string]struct {
		args []string
		want string // the beginning of a finding
	}{
		"wrong configuration": {[]string{"-raft-timeout", "1h"},
			"problem the configuration is invalid: -raft-timeout: must be"},
		"port in use": {[]string{"-tcp-address", used.Addr().String()},
			"problem cannot listen on -tcp-address: " + used.Addr().String()},
		"data path is a file": {[]string{"-data-path", file}, "problem the data path is not writable: " + file},
		"below a file": {[]string{"-data-path", file + "/data"},
			"problem the data path is not writable: " + file + "/data"},
		"certificate":   {[]string{"-tls-cert", file, "-tls-key", file}, unusable + "use certificate " + file},
		"auth file":     {[]string{"-auth-file", file}, "problem "},
		"networks file": {[]string{"-networks-file", file}, unusable + "networks file " + file},
		"gossip keys": {[]string{"-gossip-key-file", file},
			unusable + file + ", line 1: not a key"},
		"no gossip keys": {[]string{"-gossip-key-file", os.DevNull},
			unusable + os.DevNull + " has no key"},
		"an ignored word": {[]string{"run"},
			`warning a setting looks wrong: these arguments are ignored`},
		"even number": {[]string{"-join", ports.Free(), "-bootstrap-expect", "4"},
			"warning the cluster has an even number"},
		"nobody at -join": {[]string{"-join", ports.Free()}, "warning a -join address does not respond: 127.0.0.1:"},
		"announces loopback": {[]string{"-join", "192.0.2.1:1", "-broadcast-address", "localhost"},
			"problem the broadcast address is unreachable: localhost"},
		"nothing wrong":        {nil, ""},
		"a data path to come":  {[]string{"-data-path", filepath.Join(t.TempDir(), "a", "b")}, ""},
		"it finds only itself": {[]string{"-gossip-address", own, "-join", own}, ""},
	} {
		args := append([]string{"-data-path", t.TempDir(), "-tcp-address", ports.Free(), "-http-address",
			ports.Free(), "-cluster-address", ports.Free(), "-gossip-address", ports.Free()}, c.args...)
		ctx, cancel := context.WithCancel(t.Context())
		var got []string
		for _, check := range Machine(host.Host{}, config.Source{Args: args}) {
			if name == "announces loopback" && check.Name == "replicas of -join" {
				continue // It would wait for a response.
			}
			for _, f := range check.Run(ctx) {
				if headline, _ := findings.Headline(f.What); len(headline) > findings.MaxHeadline {
					t.Errorf("%s: headline is too long: %s", name, headline)
				}
				if !strings.Contains(f.What, "the disk is ") { // The test machine's disk may be slow.
					got = append(got, string(f.Severity)+" "+f.What)
				}
			}
		}
		cancel()
		if all := strings.Join(got, "\n"); c.want == "" && all != "" || !strings.Contains("\n"+all, "\n"+c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestSlowDisk(t *testing.T) {
	const ms = time.Millisecond
	for want, times := range map[string][]time.Duration{
		"":        {ms, 2 * ms, 100 * ms},
		"warning": {ms, 30 * ms, 30 * ms},
		"problem": {ms, ms, 400 * ms},
	} {
		if got := checkSyncTimes("/data", times, 700*ms); want == "" && got != nil ||
			want != "" && (len(got) != 1 || string(got[0].Severity) != want) {
			t.Errorf("%v: %+v, want %q", times, got, want)
		}
	}
	if got := checkFileLimit(1024); len(got) != 1 || checkFileLimit(4096) != nil {
		t.Errorf("open files: %+v", got)
	}
	if got := checkFreeSpace("/data", 7<<20); len(got) != 1 ||
		!strings.Contains(got[0].What, "/data has only 7 MiB left") || checkFreeSpace("/data", 200<<20) != nil {
		t.Errorf("free space: %+v", got)
	}
}

func TestBroadcastAddress(t *testing.T) {
	resolve := func(_ context.Context, host string) ([]string, error) {
		ips := map[string][]string{"debian": {"127.0.1.1"}, "lookup1": {"127.0.1.1", "10.0.0.1"}}[host]
		if ips == nil {
			return nil, errors.New("no such host")
		}
		return ips, nil
	}
	for host, want := range map[string]string{
		"lookup1": "",
		"debian":  "debian resolves to 127.0.1.1",
		"typo":    "does not resolve",
		"0.0.0.0": "is unreachable",
	} {
		if got := checkBroadcastAddress(t.Context(), resolve, host); want == "" && got != nil ||
			want != "" && (len(got) != 1 || !strings.Contains(got[0].What, want)) {
			t.Errorf("%s: %+v, want %q", host, got, want)
		}
	}
}

// The peer in -join responds over TCP, but drops UDP packets and has a wrong clock.
func TestSeed(t *testing.T) {
	t.Parallel()
	cluster, gossip, _ := peerPorts(t)
	go respondToStreams(cluster, "")
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(time.Hour).UTC().Format(http.TimeFormat))
	}))
	defer s.Close()
	m := machine{Config: config.Default("r1")}
	m.HTTPAddress, m.ClusterAddress = s.Listener.Addr().String(), cluster.Addr().String()
	found := m.checkSeed(t.Context(), gossip.Addr().String())
	if len(found) != 2 || !strings.Contains(found[0].What, "over TCP but not over UDP") ||
		!strings.Contains(found[1].What, " ahead") {
		t.Errorf("%+v", found)
	}
	m.ClusterTLS.Mode = "require" // Such a cluster ignores pings without its gossip key.
	if found = m.checkSeed(t.Context(), gossip.Addr().String()); len(found) != 1 {
		t.Errorf("encrypted: %+v", found)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel() // This keeps the test from querying DNS.
	if found = m.checkSeed(ended, "no-such-name.invalid"); len(found) != 1 || found[0].Severity != api.Problem {
		t.Errorf("unknown name: %+v", found)
	}
}

func TestIsOwn(t *testing.T) {
	m := machine{Config: config.Default("r1")}
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Skip(err)
	}
	for _, a := range all {
		if a.(*net.IPNet).IP.IsLinkLocalUnicast() {
			continue // It means nothing without a zone.
		}
		ip := a.(*net.IPNet).IP.String()
		if !m.isOwn(net.JoinHostPort(ip, "4163")) || m.isOwn(net.JoinHostPort(ip, "4173")) {
			t.Errorf("%s: only port 4163 belongs to this replica", ip)
		}
	}
	if m.isOwn("192.0.2.1:4163") {
		t.Error("another machine was mistaken for this one")
	}
}

func TestRespondsToPing(t *testing.T) {
	packets, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = packets.Close() }()
	silent, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if (machine{}).respondsToPing(silent, packets.LocalAddr().String(), []byte(ping)) {
		t.Error("got a response although nothing responds")
	}
	go func() {
		for b := make([]byte, 1500); ; {
			_, from, err := packets.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = packets.WriteTo([]byte{2}, from)
		}
	}()
	if !(machine{}).respondsToPing(t.Context(), packets.LocalAddr().String(), []byte(ping)) {
		t.Error("answersPing missed the response")
	}
}

// The server does not send its CA, which only the verified chain holds.
func TestAskSeesTheExpiryOfTheCA(t *testing.T) {
	ca, root, _ := certs.NewAuthority("old", time.Now().Add(time.Hour-certs.AuthorityValidity))
	issued, _ := ca.Issue(certs.Leaf{Hosts: []string{"127.0.0.1"}}, time.Now())
	pair, _ := tls.X509KeyPair(issued.Cert, issued.Key)
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.StartTLS()
	defer s.Close()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(root.Cert)
	for want, with := range map[string]*tls.Config{"old": {RootCAs: roots}, "": {InsecureSkipVerify: true}} {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: with, DisableKeepAlives: true}}
		if a := Ask(t.Context(), client, s.URL); a.Until.IsZero() || a.ExpiringCA != want {
			t.Errorf("%+v, want CA %q", a, want)
		}
	}
}

func TestAsk(t *testing.T) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(-time.Hour).UTC().Format(http.TimeFormat))
		_, _ = io.WriteString(w, "OK")
	}))
	defer s.Close()
	a := Ask(t.Context(), s.Client(), s.URL)
	if a.Err != nil || a.Ahead > -59*time.Minute || !a.Until.Equal(s.Certificate().NotAfter) {
		t.Errorf("%+v", a)
	}
	if a := Ask(t.Context(), s.Client(), "https://"+ports.Free()); a.Err == nil {
		t.Errorf("nobody there: %+v", a)
	}
}

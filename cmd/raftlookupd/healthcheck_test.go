package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/daemon"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/systemd"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// startSecured starts a replica that requires TLS, client certificates and tokens. It returns the
// replica's address and a directory with the files ca, cert, key and token.
func startSecured(t *testing.T) (address, dir string) {
	t.Helper()
	dir = t.TempDir()
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	ca, root, err := certs.NewAuthority("ca", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(certs.Leaf{Name: "r1", Hosts: []string{"127.0.0.1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	write("token", []byte("secret\n"))
	c := config.Default("r1")
	c.TCPAddress, c.HTTPAddress, c.ClusterAddress, c.GossipAddress = "127.0.0.1:0", "127.0.0.1:0",
		"127.0.0.1:0", "127.0.0.1:0"
	c.BroadcastAddress, c.ClusterAdvertiseAddress, c.GossipAdvertiseAddress = "127.0.0.1", "127.0.0.1", "127.0.0.1"
	c.DataPath = filepath.Join(dir, "data")
	c.Security.Cert, c.Security.Key, c.Security.CA = write("cert", pair.Cert), write("key", pair.Key),
		write("ca", root.Cert)
	c.Security.Required, c.Security.ClientAuth = "true", "require-verify"
	c.Security.AuthFile = write("auth.toml",
		fmt.Appendf(nil, "[[entry]]\nname = \"probe\"\ntoken_sha256 = \"%x\"\nmay = [\"read\"]\n",
			sha256.Sum256([]byte("secret"))))
	d := daemon.New(c, slog.New(slog.DiscardHandler))
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	eventually.True(t, 15*time.Second, "the replica is ready", func() error {
		if d.Addresses().HTTP == "" {
			return errors.New("it does not listen")
		}
		return healthcheck(systemd.Layout{}, []string{d.Addresses().HTTP}, nil, nil) // /readyz needs no TLS.
	})
	return d.Addresses().HTTP, dir
}

func TestHealthcheckOverTLS(t *testing.T) {
	address, dir := startSecured(t)
	ca, cert, key := "-tls-root-ca-file="+dir+"/ca", "-tls-cert="+dir+"/cert", "-tls-key="+dir+"/key"
	for _, c := range []struct {
		args []string
		env  string
		want string // a substring of the error, or "" if the replica is ready
	}{
		{[]string{ca, cert, key, "https://" + address}, "", ""},
		{[]string{cert, key, "https://" + address}, "RAFTLOOKUPD_TLS_ROOT_CA_FILE=" + dir + "/ca", ""},
		{[]string{cert, key, "https://" + address}, "",
			"; give the CA that signed its certificate with -tls-root-ca-file"},
		{[]string{ca, "https://" + address}, "", "certificate required"},
		{[]string{ca, cert, key, "https://" + strings.Replace(address, "127.0.0.1", "localhost", 1)},
			"", "; use an address that is in the certificate"},
		{[]string{ca, cert, key, "https://" + address + "/cluster/status"}, "",
			"401 Unauthorized: pass a token with -token-file"},
		{[]string{ca, cert, key, "-token-file=" + dir + "/token", "https://" + address + "/cluster/status"}, "", ""},
		// This request is redirected to HTTPS.
		{[]string{ca, cert, key, "-token-file=" + dir + "/token", "http://" + address + "/cluster/status"}, "", ""},
		{[]string{"-token-file=" + dir + "/none", address}, "", "-token-file: "},
	} {
		err := healthcheck(systemd.Layout{}, c.args, []string{c.env}, nil)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s %s: %v, want %q", c.env, c.args, err, c.want)
		}
	}
}

func TestHealthcheckWithholdsItsTokenFromAServerThatWantsTLS(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Errorf("%s %s has the token", r.Method, r.URL)
		}
		if r.URL.Path != "/readyz" {
			http.Redirect(w, r, "https://"+r.Host+r.URL.Path, http.StatusTemporaryRedirect)
		}
	}))
	defer server.Close()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := healthcheck(systemd.Layout{}, []string{"-token-file=" + token, server.URL}, nil, nil); err != nil {
		t.Error(err)
	}
}

func TestHealthcheckWithoutTheServicesFile(t *testing.T) {
	dir := t.TempDir()
	layout := systemd.Layout{Defaults: filepath.Join(dir, "raftlookupd")}
	// Not even root can read a directory as a file.
	if err := os.WriteFile(layout.Defaults, []byte("RAFTLOOKUPD_CONFIG="+dir), 0o600); err != nil {
		t.Fatal(err)
	}
	if h, err := findHealth(layout, []string{"/livez"}, nil); err != nil || h.URL != "http://127.0.0.1:4161/livez" {
		t.Errorf("got %+v and %v, want the default address", h, err)
	}
	if _, err := findHealth(layout, []string{"-config", dir}, nil); err == nil {
		t.Error("a file that the user has named is ignored")
	}
}

// A 503 comes from a replica that is not ready, so the default address was the right one.
func TestHealthcheckSuggestsAnotherAddress(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/not-ready":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/no-response":
			panic(http.ErrAbortHandler)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	for path, suggests := range map[string]bool{"/not-ready": false, "/no-response": true, "/another-program": true} {
		for _, given := range []bool{false, true} {
			err := ready(config.Health{URL: server.URL + path, Given: given})
			if err == nil || strings.Contains(err.Error(), "-http-address") != (suggests && !given) {
				t.Errorf("%s, given %t: %v", path, given, err)
			}
		}
	}
}

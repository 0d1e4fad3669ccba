package features

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// TestBalancersCloseWhenTheClientHasGone checks what a replica relies on to ignore a late deletion. The
// replica is played by a server that never responds to one, so the test does not depend on who is faster.
func TestBalancersCloseWhenTheClientHasGone(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	dir := t.TempDir()
	pair, root := issueWithTwoIntermediates(t, "lookup.example.com")
	certstest.Write(t, certs.Files{
		Cert: filepath.Join(dir, "lookup.pem"),
		Key:  filepath.Join(dir, "lookup-key.pem"),
		CA:   filepath.Join(dir, "ca.pem"),
	}, pair, root)
	certificate, err := tls.X509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(root)

	for name, c := range map[string]struct {
		program, scheme string
		adapt           func(config string) string
	}{
		"haproxy":          {"haproxy", "http", withoutChecks},
		"haproxy with TLS": {"haproxy", "https", withoutChecks},
		"nginx":            {"nginx", "http", func(s string) string { return "proxy_ignore_client_abort on;\n" + s }},
		"nginx with TLS":   {"nginx", "https", func(s string) string { return withTLSLines(s, dir) }},
	} {
		t.Run(name, func(t *testing.T) {
			request, giveUp := context.WithCancel(t.Context())
			defer giveUp()
			closed := make(chan struct{}, 1)
			paused := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost {
					giveUp()
					<-r.Context().Done()
					closed <- struct{}{}
				}
			}))
			if c.scheme == "https" {
				paused.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
				paused.StartTLS()
			} else {
				paused.Start()
			}
			t.Cleanup(paused.Close)

			upstream := &harness.Replica{Lookupd: &harness.Lookupd{
				TCP:  harness.FreeAddress(t),
				HTTP: paused.Listener.Addr().String(),
			}}
			config, _, address := balancerOf(t, c.program, upstream, upstream)
			runBalancer(t, c.program, c.adapt(config))
			trusting := &tls.Config{RootCAs: roots, ServerName: "lookup.example.com"}
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: trusting}}
			url := c.scheme + "://" + address
			harness.Eventually(t, harness.Timeout, func() error {
				_, err := harness.Request(client, http.MethodGet, url+"/ping", "")
				return err
			})

			deletion, err := http.NewRequestWithContext(request, http.MethodPost, url+"/topic/delete?topic=t", nil)
			if err != nil {
				t.Fatal(err)
			}
			if response, err := client.Do(deletion); err == nil {
				_ = response.Body.Close()
				t.Fatalf("the deletion returned %s", response.Status)
			}
			select {
			case <-closed:
			case <-time.After(30 * time.Second): // The examples' own timeouts would close it after 70 s.
				t.Error("the balancer kept its connection to the replica")
			}
		})
	}
}

package features

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// TestNginxWithTLS checks that the example's lines for TLS carry lookups and a large restore, and leave it
// to the replica whether a plain request is redirected. Package manual tests HAProxy's passthrough.
func TestNginxWithTLS(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	dir := t.TempDir()
	files := certs.Files{
		Cert: filepath.Join(dir, "lookup.pem"),
		Key:  filepath.Join(dir, "lookup-key.pem"),
		CA:   filepath.Join(dir, "ca.pem"),
	}
	pair, root := issueWithTwoIntermediates(t, "lookup.example.com")
	certstest.Write(t, files, pair, root)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(root)
	trusting := &tls.Config{RootCAs: roots, ServerName: "lookup.example.com"}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: trusting}}
	t.Cleanup(client.CloseIdleConnections)
	backup := generateBackup(t, 32) // This is twice nginx's default limit.

	for scheme, required := range map[string]bool{"http": false, "https": true} {
		t.Run(scheme, func(t *testing.T) {
			replica := harness.NewRaftlookupd(t,
				fmt.Sprint("-tls-required=", required), "-tls-cert", files.Cert, "-tls-key", files.Key)
			replica.ReadyPath = "/readyz"
			replica.Start(t)
			upstream := &harness.Replica{Lookupd: replica}
			config, _, address := balancerOf(t, "nginx", upstream, upstream)
			runBalancer(t, "nginx", withTLSLines(config, dir))
			balanced := &harness.Lookupd{HTTP: address, Client: client}
			harness.Eventually(t, harness.Timeout, func() error { return servesAll(balanced) })

			response, err := client.Post(scheme+"://"+address+"/cluster/restore/preview?force=true", "",
				bytes.NewReader(backup))
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
			if response.StatusCode != http.StatusOK || response.Request.URL.Scheme != scheme {
				t.Errorf("%s from %s", response.Status, response.Request.URL)
			}

			// With the example's alternative line, access rules apply to plain requests too.
			config, _, address = balancerOf(t, "nginx", upstream, upstream)
			redirect := regexp.MustCompile(`error_page 497 =308 .*`).FindString(config)
			const plain, rule = "error_page 497 = @plain;", "location /topic/ { deny all; }"
			runBalancer(t, "nginx", strings.Replace(withTLSLines(config, dir), plain, cmp.Or(redirect, plain)+rule, 1))
			balanced.HTTP = address
			harness.Eventually(t, harness.Timeout, func() error { return servesAll(balanced) })
			write, err := harness.Request(client, http.MethodPost, "http://"+address+"/topic/create?topic=t", "")
			if err != nil || write.Status != http.StatusForbidden {
				t.Errorf("a denied write returned %d, error %v", write.Status, err)
			}
		})
	}
}

// withTLSLines swaps in the lines of the nginx example that are marked "TLS", with their files in dir.
func withTLSLines(config, dir string) string {
	return regexp.MustCompile(`(?m)^.*\n +# TLS, instead of the line above:\n(?: +# .*\n)+`).
		ReplaceAllStringFunc(config, func(lines string) string {
			_, commented, _ := strings.Cut(lines, "above:\n")
			return strings.NewReplacer("# ", "", "/etc/nginx", dir).Replace(commented)
		})
}

// issueWithTwoIntermediates returns a certificate with its chain, and the root that it leads to.
func issueWithTwoIntermediates(t *testing.T, host string) (pair certs.Pair, root []byte) {
	t.Helper()
	var issuer *x509.Certificate
	var issuerKey ed25519.PrivateKey
	for _, name := range []string{"root", "upper", "lower", host} {
		public, key, keyErr := ed25519.GenerateKey(nil)
		template := &x509.Certificate{
			Subject:               pkix.Name{CommonName: name},
			DNSNames:              []string{name},
			NotBefore:             time.Now().Add(-time.Hour),
			NotAfter:              time.Now().AddDate(1, 0, 0),
			IsCA:                  name != host,
			BasicConstraintsValid: true,
		}
		if issuer == nil {
			issuer, issuerKey = template, key
		}
		der, certErr := x509.CreateCertificate(rand.Reader, template, issuer, public, issuerKey)
		keyDER, err := x509.MarshalPKCS8PrivateKey(key)
		if err := errors.Join(keyErr, certErr, err); err != nil {
			t.Fatal(err)
		}
		if encoded := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}); root == nil {
			root = encoded
		} else {
			pair.Cert = append(encoded, pair.Cert...)
		}
		pair.Key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
		issuer, issuerKey = template, key
	}
	return pair, root
}

package discovery

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTruncatedCA(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	whole := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	path := filepath.Join(t.TempDir(), "ca.pem")
	for text, want := range map[string]string{whole + whole: "", whole + whole[:100]: "block 2 is cut off"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := New(Config{Topic: "t", Addresses: []string{"r1"}, TLS: Files{CA: path}})
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestCAFileWithACRL(t *testing.T) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: []byte("crl")})...)
	path := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := New(Config{Topic: "t", Addresses: []string{"r1"}, TLS: Files{CA: path}}); err != nil {
		t.Fatal(err)
	}
}

// The server accepts any client certificate, so the client can present the server's own.
func TestFilesAreRereadForEachConnection(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.Config.SetKeepAlivesEnabled(false)
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, kind string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content}), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cert := write("cert.pem", "CERTIFICATE", server.Certificate().Raw)
	files := Files{CA: cert, Cert: cert, Key: write("key.pem", "PRIVATE KEY", key)}
	d, err := New(Config{Topic: "t", Addresses: []string{server.URL}, TLS: files})
	if err != nil {
		t.Fatal(err)
	}
	client := newSource(d, nil).client
	for _, content := range [][]byte{key, nil, key} {
		write("key.pem", "PRIVATE KEY", content)
		resp, err := client.Get(server.URL)
		if err == nil {
			resp.Body.Close()
		}
		if (err == nil) != (content != nil) || (err != nil && !strings.Contains(err.Error(), "read the certificate")) {
			t.Errorf("with a key of %d bytes: %v", len(content), err)
		}
	}
}

// A proxied request would bypass the files.
func TestProxyIsUsedOnlyWithoutFiles(t *testing.T) {
	for files, want := range map[Files]bool{{}: true, {CA: "ca.pem"}: false} {
		if usesProxy := files.newClient().Transport.(*http.Transport).Proxy != nil; usesProxy != want {
			t.Errorf("%+v: the proxy is used: %t", files, usesProxy)
		}
	}
}

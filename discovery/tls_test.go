package discovery

import (
	"encoding/pem"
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
	for text, want := range map[string]string{whole + whole: "", whole + whole[:100]: "block 2 (CERTIFICATE"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		log, output := logged()
		_, err := New(Config{Topic: "t", Addresses: []string{"r1"}, TLS: Files{CA: path}, Logger: log})
		if err != nil || (output() == "") != (want == "") || !strings.Contains(output(), want) {
			t.Errorf("error %v, log %q; want the warning %q", err, output(), want)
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
	log, output := logged()
	if _, err := New(Config{Topic: "t", Addresses: []string{"r1"}, TLS: Files{CA: path}, Logger: log}); err != nil {
		t.Fatal(err)
	}
	if strings.Count(output(), "revocation is not checked") != 1 {
		t.Errorf("log: %s", output())
	}
}

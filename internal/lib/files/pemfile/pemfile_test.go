package pemfile_test

import (
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/pemfile"
)

// authority returns the certificate of a new CA, and its key.
func authority(t *testing.T) (cert, key string) {
	t.Helper()
	_, pair, err := certs.NewAuthority("ca", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return string(pair.Cert), string(pair.Key)
}

func TestCertificates(t *testing.T) {
	a, key := authority(t)
	b, _ := authority(t)
	for name, c := range map[string]struct {
		text string
		want string // part of the error, or "" if there are two certificates
	}{
		"two":                      {a + b, ""},
		"joined without a newline": {strings.TrimSpace(a) + b, ""},
		"a byte order mark":        {"\ufeff" + a + b, ""},
		"indented":                 {"  " + strings.ReplaceAll(a+b, "\n", "\n  "), ""},
		"with text and keys": {"CA 1\n====\n" + a + key + "# -----BEGIN CERTIFICATE-----\n# old\n-----\n" + b,
			""},
		"a large revocation list": {a + b +
			string(pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: make([]byte, 1<<20)})), ""},
		"the last one is cut":  {a + b[:len(b)/2], "block 2 is cut off or damaged"},
		"the first one is cut": {a[:len(a)/2] + "\n" + b, "block 1 is cut off or damaged"},
		"the beginning is cut": {a[len(a)/2:] + b, "block 1 has no BEGIN line"},
		"a beginning is cut":   {a + b[len(b)/2:], "block 2 has no BEGIN line"},
		"a wrong letter":       {a + strings.Replace(b, "\nMII", "\nM!I", 1), "block 2 is cut off or damaged"},
		"no certificate":       {a + strings.Replace(b, "\nMII", "\nAII", 1), "block 2: x509: "},
		"another type":         {a + strings.ReplaceAll(b, " CERT", " TRUSTED CERT"), "type TRUSTED CERTIFICATE"},
		"a PKCS #7 bundle":     {a + strings.ReplaceAll(b, "CERTIFICATE", "PKCS7"), "type PKCS7"},
		"only a key":           {key, "no certificate in PEM form"},
		"empty":                {"", "no certificate in PEM form"},
	} {
		all, err := pemfile.Certificates(c.text)
		if (c.want == "") != (err == nil && len(all) == 2) || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: %d certificates, error %v, want %q", name, len(all), err, c.want)
		}
	}
}

// A truncated file never loses a certificate without an error.
func TestEachCut(t *testing.T) {
	a, _ := authority(t)
	b, _ := authority(t)
	for n := len(a) + len("-----BEGIN"); n < len(a)+len(strings.TrimSpace(b)); n++ {
		if _, err := pemfile.Certificates((a + b)[:n]); err == nil {
			t.Errorf("%d of %d bytes: no error", n, len(a+b))
		}
	}
}

func TestFilesThatAreNamed(t *testing.T) {
	cert, key := authority(t)
	otherCert, otherKey := authority(t)
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	both := write("both.pem", strings.TrimSpace(key)+strings.ReplaceAll(cert, "\n", "\r\n"))
	if _, err := pemfile.ReadPair(both, both); err != nil {
		t.Errorf("both in one file: %v", err)
	}
	extra := write("extra.pem", cert+"-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n"+key)
	if _, err := pemfile.ReadPair(extra, extra); err != nil {
		t.Errorf("a pair next to a revocation list: %v", err)
	}
	secret := strings.ReplaceAll(key[:len(key)/2], "\n", "")
	for _, c := range []struct{ cert, key, want string }{
		{both, write("half-key.pem", key[:len(key)/2]), "half-key.pem: PEM block 1 is cut"},
		{both, write("one-line.pem", secret), "one-line.pem: PEM block 1 is cut"},
		{write("half.pem", cert[:len(cert)/2]+"\n"+otherCert), both, "half.pem: PEM block 1 is cut"},
		{both, write("other.pem", otherKey), "both.pem with key " + dir + "/other.pem"},
		{dir + "/none.pem", both, "none.pem"},
	} {
		if _, err := pemfile.ReadPair(c.cert, c.key); err == nil || !strings.Contains(err.Error(), c.want) ||
			strings.Contains(err.Error(), secret[30:]) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
	if _, err := pemfile.ReadPool(write("cut.pem", cert[:90])); err == nil ||
		!strings.Contains(err.Error(), "use CA file "+dir+"/cut.pem: PEM block 1 is cut") {
		t.Error(err)
	}
}

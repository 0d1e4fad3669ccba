package nsqds

import (
	"crypto/x509"
	"strings"
	"testing"
)

func TestAdviceKeepsTheCAOfNsqdsApart(t *testing.T) {
	for want, err := range map[string]error{
		"in SSL_CERT_FILE":        x509.UnknownAuthorityError{},
		"reissue the certificate": x509.HostnameError{Certificate: &x509.Certificate{}},
	} {
		if got := Advice(err); !strings.Contains(got, want) {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

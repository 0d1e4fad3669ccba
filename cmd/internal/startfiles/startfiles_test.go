package startfiles

import (
	"crypto/tls"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

func TestErrorNamesTheFlagOfItsFile(t *testing.T) {
	f, empty := certstest.New(t, "ours").Replica(t), t.TempDir()+"/empty"
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	missing := empty + ".missing"
	for flag, path := range map[string]string{
		"-cluster-tls-ca":   empty,
		"-cluster-tls-cert": empty,
		"-cluster-tls-key":  missing,
		"-tls-root-ca-file": missing,
		"-tls-cert":         missing,
		"-tls-key":          missing,
	} {
		cfg, err := config.Parse([]string{
			"-cluster-tls=require", "-cluster-tls-name=" + certstest.Cluster,
			"-cluster-tls-cert=" + f.Cert, "-cluster-tls-key=" + f.Key, "-cluster-tls-ca=" + f.CA,
			"-tls-cert=" + f.Cert, "-tls-key=" + f.Key, flag + "=" + path,
		}, nil, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		if _, errs := Load(cfg); len(errs) != 1 || !strings.HasSuffix(errs[0].Error(), "("+flag+")") {
			t.Errorf("%s: %v", flag, errs)
		}
	}
}

func TestClientAuth(t *testing.T) {
	for policy, want := range map[string][2]tls.ClientAuthType{ // without and with a CA
		"":               {tls.NoClientCert, tls.VerifyClientCertIfGiven},
		"request":        {tls.RequestClientCert, tls.VerifyClientCertIfGiven},
		"require":        {tls.RequireAnyClientCert, tls.RequireAndVerifyClientCert},
		"require-verify": {tls.RequireAndVerifyClientCert, tls.RequireAndVerifyClientCert},
	} {
		for i, ca := range []string{"", "ca.pem"} {
			if got := clientAuth(config.Security{ClientAuth: policy, CA: ca}); got != want[i] {
				t.Errorf("policy %q, CA %q: got %v, want %v", policy, ca, got, want[i])
			}
		}
	}
}

package daemon

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestOutdatedFilesLimitTheClientsThatTheyAdmit(t *testing.T) {
	var (
		withAuth     = config.Security{AuthFile: "auth", CA: "ca"}
		certificates = config.Security{CA: "ca", ClientAuth: "require-verify", Required: "true"}
		optional     = config.Security{CA: "ca", ClientAuth: "require-verify", Required: "false"}
		invalid      = fs.ErrInvalid
	)
	for name, c := range map[string]struct {
		security       config.Security
		authErr, caErr error
		stale          string
		// These are parts of the reasons for clients without and with a certificate, or "" if they may write.
		without, with string
		isReported    bool
	}{
		"current":             {withAuth, nil, nil, "networks", "", "", false},
		"auth file rejected":  {withAuth, invalid, nil, "other", "correct the file", "correct the file", true},
		"auth file stale":     {withAuth, nil, nil, "auth", "replaced its auth", "replaced its auth", false},
		"stale and rejected":  {withAuth, invalid, nil, "auth", "replaced its auth", "replaced its auth", false},
		"auth file is a pipe": {config.Security{AuthFile: os.DevNull}, invalid, nil, "other", "", "", false},
		"CA file rejected":    {withAuth, nil, invalid, "other", "", "its CA file has become", true},
		"CA file stale":       {withAuth, nil, nil, "ca", "", "replaced its CA file", false},
		"only certificates":   {certificates, nil, invalid, "other", "", "its CA file has become", true},
		"CAs admit nobody":    {optional, nil, invalid, "ca", "", "", false},
	} {
		var conditions diag.Conditions
		a := newAccessFiles(c.security)
		for f, err := range map[*accessFile]error{&a.auth: c.authErr, &a.clientCAs: c.caErr} {
			f.recordReload(err)
			f.update([]string{c.stale}, &conditions)
		}
		for hasCertificate, want := range map[bool]string{false: c.without, true: c.with} {
			got := a.whyReadOnly(hasCertificate)
			if (got == "") != (want == "") || !strings.Contains(got, want) || strings.Contains(got, "restart") {
				t.Errorf("%s, with a certificate %t: got %q, want %q", name, hasCertificate, got, want)
			}
		}
		if got := conditions.Active(); (len(got) > 0) != c.isReported {
			t.Errorf("%s: conditions %+v", name, got)
		}
	}
}

func TestRejectedCAFileStopsTheWritesOfCertificates(t *testing.T) {
	ca, c := certstest.New(t, "ca"), testConfig(t, "r1")
	files := ca.Replica(t)
	c.Security.Cert, c.Security.Key, c.Security.CA = files.Cert, files.Key, files.CA
	c.Security.ClientAuth, c.Security.Required = "require-verify", "true"
	r := start(t, c)
	issued := ca.Issue(t, time.Now())
	pair, err := tls.X509KeyPair(issued.Cert, issued.Key)
	if err != nil {
		t.Fatal(err)
	}
	with := trustAll.Clone()
	with.Certificates = []tls.Certificate{pair}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: with, DisableKeepAlives: true}}
	awaitStatus := func(want int) {
		t.Helper()
		r.Reload()
		r.await(fmt.Sprint("a write gets ", want), func() error {
			resp, err := client.Post("https://"+r.Addresses().HTTP+"/topic/create?topic=t", "", nil)
			if err != nil {
				return err
			}
			if _ = resp.Body.Close(); resp.StatusCode != want {
				return errors.New(resp.Status)
			}
			return nil
		})
	}
	awaitStatus(http.StatusOK)
	writeFile(t, files.CA, "no certificate")
	awaitStatus(http.StatusForbidden)

	writeFile(t, files.Key, "no key") // The key admits nobody.
	writeFile(t, files.CA, string(ca.Cert))
	awaitStatus(http.StatusOK)
}

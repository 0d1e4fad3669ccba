package daemon

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// withCertificate adds a certificate to a configuration.
func withCertificate(t *testing.T, c config.Config) config.Config {
	t.Helper()
	ca, root, err := certs.NewAuthority("ca", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(certs.Leaf{Name: c.Name, Hosts: []string{"127.0.0.1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	c.Security.Cert = filepath.Join(dir, "cert")
	c.Security.Key = filepath.Join(dir, "key")
	c.Security.CA = filepath.Join(dir, "ca")
	if err := errors.Join(os.WriteFile(c.Security.Cert, pair.Cert, 0o600),
		os.WriteFile(c.Security.Key, pair.Key, 0o600), os.WriteFile(c.Security.CA, root.Cert, 0o600)); err != nil {
		t.Fatal(err)
	}
	return c
}

var trustAll = &tls.Config{InsecureSkipVerify: true}

func TestTLSOnTheClientPorts(t *testing.T) {
	for required, want := range map[string]struct {
		plainHTTP int
		plainTCP  bool
	}{
		"false": {http.StatusOK, true},
		"true":  {http.StatusPermanentRedirect, true},
		"all":   {http.StatusPermanentRedirect, false},
	} {
		t.Run(required, func(t *testing.T) {
			c := withCertificate(t, testConfig(t, "r1"))
			c.Security.Required = required
			r := start(t, c)
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: trustAll},
				CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
			defer client.CloseIdleConnections()
			resp, err := client.Get("http://" + r.Addresses().HTTP + "/topics")
			if err != nil {
				t.Fatal(err)
			}
			if _ = resp.Body.Close(); resp.StatusCode != want.plainHTTP {
				t.Errorf("plain HTTP: %s", resp.Status)
			}
			var report diag.Report
			if r.describe(&report); report.ClientTLS.NsqdAddress != r.Addresses().HTTP ||
				len(report.ClientTLS.Hosts) != 1 || report.ClientTLS.Hosts[0].Host != r.Addresses().HTTP {
				t.Errorf("the report does not say where redirects lead: %+v", report.ClientTLS)
			}
			if resp, err = client.Get("https://" + r.Addresses().HTTP + "/topics"); err != nil {
				t.Fatal(err)
			}
			if body, err := io.ReadAll(resp.Body); err != nil || string(body) != `{"topics":[]}` {
				t.Errorf("HTTPS: %s, %v", body, err)
			}
			_ = resp.Body.Close()
			for _, secure := range []bool{false, true} {
				var nc net.Conn
				if nc, err = net.Dial("tcp", r.Addresses().TCP); err != nil {
					t.Fatal(err)
				}
				if secure {
					nc = tls.Client(nc, trustAll)
				}
				// A replica that serves the connection responds with E_INVALID, because IDENTIFY
				// must come first.
				_, _ = io.WriteString(nc, "  V1REGISTER t\n")
				response, _ := io.ReadAll(nc)
				_ = nc.Close()
				if served := strings.Contains(string(response), "E_INVALID"); served != (secure || want.plainTCP) {
					t.Errorf("nsqd's port, TLS %v: %q", secure, response)
				}
			}
		})
	}
}

// When a plain connection is rejected, the log names the setting.
func TestRejectedPlainNsqdIsLogged(t *testing.T) {
	c := withCertificate(t, testConfig(t, "r1"))
	c.Security.Required = "all"
	var log bytes.Buffer
	d := New(c, slog.New(slog.NewTextHandler(&log, nil)))
	if err := errors.Join(d.loadFiles(), d.listen(t.Context())); err != nil {
		t.Fatal(err)
	}
	l := d.tcpListener()
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(nc, "  V1")
	_, _ = io.ReadAll(nc)
	if err := errors.Join(nc.Close(), l.Close(), d.httpPort.Close()); err != nil {
		t.Error(err)
	}
	if !strings.Contains(log.String(), "-tls-required=all rejects") ||
		!strings.Contains(log.String(), "-tls-required=true") {
		t.Errorf("the log does not say what to do:\n%s", log.String())
	}
}

func TestInvalidCertificateFailsTheStart(t *testing.T) {
	c := withCertificate(t, testConfig(t, "r1"))
	c.Security.Key = c.Security.CA
	if err := New(c, discard).Run(t.Context()); err == nil || !strings.Contains(err.Error(), c.Security.Key) {
		t.Errorf("Run returned %v", err)
	}
}

// The console adds the right CA file to the lookupctl commands that it shows.
func TestCAForCommands(t *testing.T) {
	c := withCertificate(t, testConfig(t, "r1"))
	r := start(t, c)
	for _, step := range []struct {
		change func() error
		want   string
	}{
		{func() error { return nil }, c.Security.CA},
		{func() error { return os.WriteFile(c.Security.CA, certstest.New(t, "other").Cert, 0o600) }, c.Security.Cert},
	} {
		if err := step.change(); err != nil {
			t.Fatal(err)
		}
		r.Reload()
		eventually.True(t, soon, "the file is shown", func() error {
			if _, overview := r.get("/cluster/overview"); !strings.Contains(overview,
				fmt.Sprintf(`"cacert":%q`, step.want)) {
				return fmt.Errorf("want %s: %s", step.want, overview)
			}
			return nil
		})
	}
}

func TestTLSBetweenReplicas(t *testing.T) {
	ca := certstest.New(t, "ca")
	f := ca.Replica(t)
	c := testConfig(t, "r1")
	c.ClusterTLS = config.ClusterTLS{Mode: "require", CA: f.CA, Cert: f.Cert, Key: f.Key, Name: certstest.Cluster}
	r := start(t, c)
	if _, status := r.get("/cluster/status"); !strings.Contains(status,
		`"cluster_tls":{"mode":"require","certificate":"leaf","issuer":"ca"`) {
		t.Error(status)
	}
	certstest.Write(t, f,
		ca.Issue(t, time.Now().Add(-certs.LeafValidity+48*time.Hour), certs.RoleOf(certstest.Cluster)), nil)
	r.Reload()
	end := time.Now().Add(48 * time.Hour).UTC().Format(time.DateOnly)
	eventually.True(t, soon, "the new certificate is in use", func() error {
		if _, status := r.get("/cluster/status"); !strings.Contains(status, `"not_after":"`+end) {
			return errors.New(status)
		}
		return nil
	})
	c = testConfig(t, "r2")
	c.ClusterTLS = config.ClusterTLS{Mode: "prefer", CA: f.CA, Cert: f.Cert, Key: f.Key, Name: "other"}
	if err := New(c, discard).Run(t.Context()); err == nil || !strings.Contains(err.Error(), "replica.other") {
		t.Errorf("a certificate of another cluster: %v", err)
	}
}

// A replica starts although its CA has expired, and blames the CA everywhere.
func TestExpiredCA(t *testing.T) {
	end := time.Now().Add(-time.Hour).Truncate(time.Second)
	authority, root, err := certs.NewAuthority("old", end.Add(-certs.AuthorityValidity))
	if err != nil {
		t.Fatal(err)
	}
	f := certstest.Authority{Authority: authority, Cert: root.Cert}.Replica(t)
	c := testConfig(t, "r1")
	c.ClusterTLS = config.ClusterTLS{Mode: "require", CA: f.CA, Cert: f.Cert, Key: f.Key, Name: certstest.Cluster}
	c.Security.CA, c.Security.Cert, c.Security.Key, c.Security.Required = f.CA, f.Cert, f.Key, "false"
	r := start(t, c)
	_, metrics := r.get("/metrics")
	for _, usage := range []string{"clients", "replicas"} {
		want := fmt.Sprintf("not_after_timestamp_seconds{usage=%q} %g\n", usage, float64(end.Unix()))
		if !strings.Contains(metrics, want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	var log bytes.Buffer
	logging := New(c, slog.New(slog.NewTextHandler(&log, nil)))
	if _, err := logging.watchCertificate("", f.Cert, r.certs).Reload(); err != nil ||
		!strings.Contains(log.String(), `CA \"old\" has expired`) {
		t.Errorf("%v, log: %s", err, log.String())
	}
	var report diag.Report
	if r.describe(&report); !report.HTTPUntil.Equal(end) || report.HTTPExpiringCA != "old" {
		t.Errorf("for clients: %v, %q", report.HTTPUntil, report.HTTPExpiringCA)
	}
	if _, status := r.get("/cluster/status"); !strings.Contains(status, `has expired: the CA \"old\" of r1's`) {
		t.Error(status)
	}
}

// A restart would give up the certificate that works for one that the other replicas reject.
func TestCertificateThatIsNotValidYetBlocksARestart(t *testing.T) {
	ca, c := certstest.New(t, "ca"), testConfig(t, "r1")
	plain, working, early := New(c, discard), New(c, discard), New(c, discard)
	if err := plain.checkSettings(c); err != nil {
		t.Errorf("without TLS: %v", err)
	}
	f := ca.Replica(t)
	c.ClusterTLS = config.ClusterTLS{Mode: "require", CA: f.CA, Cert: f.Cert, Key: f.Key, Name: certstest.Cluster}
	working.cfg, early.cfg = c, c
	if err := errors.Join(working.loadFiles(), working.checkSettings(c)); err != nil {
		t.Fatal(err)
	}
	certstest.Write(t, f, ca.Issue(t, time.Now().Add(48*time.Hour), certs.RoleOf(certstest.Cluster)), nil)
	for _, d := range []*Daemon{plain, working} {
		if err := d.checkSettings(c); err == nil || !strings.Contains(err.Error(), "not valid yet") {
			t.Errorf("the check returned %v", err)
		}
	}
	if err := errors.Join(early.loadFiles(), early.checkSettings(c)); err != nil {
		t.Errorf("a replica that has started with it: %v", err)
	}
}

package daemon

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/reload"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

const uncovered = "does not cover the broadcast address"

func TestCertificateMustCoverTheBroadcastAddress(t *testing.T) {
	ca := certstest.New(t, "ca")
	files := ca.Replica(t)
	for _, c := range []struct {
		name, broadcast, required, exempt string
		warns                             bool
	}{
		{"lookup1", "lookup1.example.com", "true", "false", true},
		{"lookup1", "lookup1.example.com", "all", "false", true},
		{"lookup1", "10.0.0.1", "true", "false", true},
		{"lookup1", "lookup1.example.com", "true", "true", false},
		{"lookup1", "lookup1.example.com", "true", "auto", false},
		{"lookup1", "lookup1.example.com", "all", "auto", true},
		{"lookup1", "lookup1.example.com", "false", "false", false},
		{"lookup1", "LOOKUP1", "true", "false", false},
		{"*.example.com", "lookup1.example.com", "true", "false", false},
		{"10.0.0.1", "10.0.0.1", "true", "false", false},
		{"2001:db8::1", "[2001:db8::1]", "true", "false", false},
		{"lookup1", "127.0.0.1", "all", "false", false},
	} {
		certstest.Write(t, files, ca.Issue(t, time.Now(), c.name), nil)
		cfg := testConfig(t, "r1")
		cfg.BroadcastAddress = c.broadcast
		cfg.Security = config.Security{Cert: files.Cert, Key: files.Key, Required: c.required, ExemptNsqd: c.exempt}
		if got := strings.Join(FileWarnings(cfg), "\n"); strings.Contains(got, uncovered) != c.warns {
			t.Errorf("%+v: warnings %q", c, got)
		}
	}
}

func TestNewCertificateDropsTheBroadcastAddress(t *testing.T) {
	ca := certstest.New(t, "ca")
	files := ca.Replica(t)
	certstest.Write(t, files, ca.Issue(t, time.Now(), "lookup1.example.com"), nil)
	cfg := testConfig(t, "r1")
	cfg.BroadcastAddress = "lookup1.example.com"
	cfg.Security.Cert, cfg.Security.Key, cfg.Security.Required = files.Cert, files.Key, "true"
	cfg.Security.ExemptNsqd = "false"
	var log bytes.Buffer
	d := New(cfg, slog.New(slog.NewTextHandler(&log, nil)))
	if err := d.loadFiles(); err != nil {
		t.Fatal(err)
	}
	sources := d.withFileWarnings([]reload.Source{{Reload: d.certs.Reload}})
	certstest.Write(t, files, ca.Issue(t, time.Now(), "lookup1"), nil)
	if _, err := sources[0].Reload(); err != nil || strings.Count(log.String(), uncovered) != 1 {
		t.Errorf("%v, log: %s", err, log.String())
	}
}

func withAuthFile(t *testing.T, c config.Config, text string) config.Config {
	t.Helper()
	c.Security.AuthFile = filepath.Join(t.TempDir(), "auth.toml")
	if err := os.WriteFile(c.Security.AuthFile, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestReportNamesExpiringNetworks(t *testing.T) {
	r := start(t, withAuthFile(t, testConfig(t, "r1"),
		`entry = [{name = "nsqds", network = "10.0.0.0/8", may = ["read"], not_after = `+
			time.Now().Add(time.Hour).Format(time.RFC3339)+`}]`))
	var report diag.Report
	if r.describe(&report); len(report.ExpiringNetworks) != 1 {
		t.Errorf("the report has %q", report.ExpiringNetworks)
	}
}

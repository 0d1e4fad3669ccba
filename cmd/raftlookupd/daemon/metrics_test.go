package daemon

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/health"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// scrape returns the values at /metrics, keyed by name and labels in Prometheus's text format.
func (r *running) scrape() map[string]string {
	r.t.Helper()
	code, body := r.get("/metrics")
	if code != http.StatusOK {
		r.t.Fatalf("/metrics: %d %s", code, body)
	}
	values := make(map[string]string)
	for line := range strings.Lines(body) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && name != "#" {
			values[name] = value
		}
	}
	return values
}

// metricsAfter holds the expected values after the steps of TestMetrics. The value "" matches
// anything but 0.
var metricsAfter = map[string]string{
	"raftlookupd_ready":                                                       "1",
	"raftlookupd_has_leader":                                                  "1",
	"raftlookupd_is_leader":                                                   "1",
	"raftlookupd_voters":                                                      "1",
	"raftlookupd_voters_alive":                                                "1",
	"raftlookupd_failure_tolerance":                                           "0",
	"raftlookupd_term":                                                        "",
	"raftlookupd_applied_index":                                               "",
	"raftlookupd_commit_index":                                                "",
	"raftlookupd_leader_changes_seen_total":                                   "",
	"raftlookupd_changes_pending":                                             "0",
	"raftlookupd_overlay":                                                     "0",
	"raftlookupd_last_contact_seconds":                                        "0",
	"raftlookupd_registry_topics":                                             "1",
	"raftlookupd_registry_channels":                                           "1",
	"raftlookupd_registry_divergences_total":                                  "0",
	"raftlookupd_commit_duration_seconds_count":                               "",
	"raftlookupd_apply_duration_seconds_count":                                "",
	"raftlookupd_log_sync_duration_seconds_count":                             "",
	"raftlookupd_log_store_bytes":                                             "",
	"raftlookupd_snapshot_size_bytes":                                         "0",
	`raftlookupd_tcp_commands_total{command="REGISTER",result="ok"}`:          "1",
	`raftlookupd_tcp_commands_total{command="REGISTER",result="failed"}`:      "1",
	`raftlookupd_tcp_command_duration_seconds_count{command="REGISTER"}`:      "2",
	`raftlookupd_tcp_protocol_errors_total{reason="E_BAD_TOPIC"}`:             "1",
	`raftlookupd_http_requests_total{code="200",method="GET",path="/lookup"}`: "1",
	`raftlookupd_http_requests_total{code="404",method="GET",path="/lookup"}`: "1",
	`raftlookupd_http_request_duration_seconds_count{path="/lookup"}`:         "2",
	`raftlookupd_reads_total{level="local",result="ok"}`:                      "2",
	`raftlookupd_gossip_members{state="alive"}`:                               "1",
	`raftlookupd_finding{kind="slow_disk",replica="r1"}`:                      "0",
	`raftlookupd_limit_rejections_total{limit="max-topics",listener="tcp"}`:   "0",
	// These come from the two global go-metrics registries that the libraries use.
	"memberlist_alive_messages_total":          "",
	"raft_fsm_apply_duration_seconds_count":    "",
	"raft_boltdb_store_duration_seconds_count": "",
}

// missing returns an error for each wanted value that is absent or different.
func missing(all, want map[string]string) error {
	var errs []error
	for name, value := range want {
		if got, known := all[name]; !known || value != "" && got != value || value == "" && got == "0" {
			errs = append(errs, fmt.Errorf("%s is %q, want %q", name, got, value))
		}
	}
	return errors.Join(errs...)
}

func TestMetrics(t *testing.T) {
	r := start(t, testConfig(t, "r1"))
	first := r.scrape()
	n, _ := r.identified(4150)
	n.ok("REGISTER greetings archive")
	_ = n.say("REGISTER 1nval!d\n")
	r.awaitApplied()
	if code, _ := r.get("/lookup?topic=greetings"); code != http.StatusOK {
		t.Errorf("lookup: %d", code)
	}
	_, _ = r.get("/lookup?topic=none")
	eventually.True(t, soon, "all is counted", func() error { return missing(r.scrape(), metricsAfter) })
	for name := range r.scrape() {
		if _, known := first[name]; !known && !strings.Contains(name, `code="404"`) {
			t.Errorf("%s was not there at the first scrape", name)
		}
	}
}

var metricName = regexp.MustCompile(`\b(?:raftlookupd|raft|memberlist|process)_[a-z0-9_]+`)

// named returns the metrics that a file mentions, without the suffixes of histograms, and the
// file's text.
func named(t *testing.T, path string) (names []string, text string) {
	t.Helper()
	raw, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range metricName.FindAllString(string(raw), -1) {
		for _, part := range []string{"_bucket", "_count", "_sum"} {
			name = strings.TrimSuffix(name, part)
		}
		names = append(names, name)
	}
	return names, string(raw)
}

// Every metric that deploy/monitoring or the documentation mentions exists, and every metric is
// documented.
func TestMonitoringMatchesTheMetrics(t *testing.T) {
	r := start(t, withCertificate(t, testConfig(t, "r1")))
	_, body := r.get("/metrics")
	_, queues := r.get("/metrics/queues")
	known := submatches(`^# TYPE (\S+)`, body+queues)
	known = append(known, "raftlookupd_replica_lag_entries") // A cluster of one does not export it.
	for _, file := range []string{"deploy/monitoring/rules.yaml", "deploy/monitoring/dashboard.json",
		"docs/reference/metrics.md"} {
		names, _ := named(t, file)
		for _, name := range names {
			if !slices.Contains(known, name) {
				t.Errorf("%s mentions %s, which no replica exports", file, name)
			}
		}
		if len(names) < 20 {
			t.Errorf("%s names only %d metrics", file, len(names))
		}
	}
	documented, _ := named(t, "docs/reference/metrics.md")
	for _, name := range known {
		if !slices.Contains(documented, name) && !strings.HasPrefix(name, "go_") &&
			!strings.HasPrefix(name, "process_") {
			t.Errorf("metrics.md lacks %s", name)
		}
	}
	_, rules := named(t, "deploy/monitoring/rules.yaml")
	_, described := named(t, "docs/emergencies.md")
	explained, alerts := submatches(`^### (Raftlookupd\w+)`, described), submatches(`alert: (\w+)`, rules)
	if len(alerts) == 0 || !slices.Equal(explained, alerts) {
		t.Errorf("emergencies.md explains the alerts %q, but rules.yaml defines %q", explained, alerts)
	}
}

// Prometheus cannot ask health.Assess, so the alert repeats its threshold.
func TestLagAlertMatchesTheVerdict(t *testing.T) {
	_, rules := named(t, "deploy/monitoring/rules.yaml")
	got := submatches(`raftlookupd_replica_lag_entries\) (\S+ \d+)`, rules)
	if want := fmt.Sprintf(">= %d", health.FarBehind); !slices.Equal(got, []string{want}) {
		t.Errorf("rules.yaml alerts on a lag of %q, want %q", got, want)
	}
}

// submatches returns the first group of each match, sorted and without duplicates.
func submatches(pattern, text string) []string {
	var all []string
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		all = append(all, match[1])
	}
	slices.Sort(all)
	return slices.Compact(all)
}

package features

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// prometheus is a real Prometheus that scrapes a cluster twice a second.
type prometheus struct {
	http   string
	client *http.Client
}

// delay matches the "for:" clauses that delay alerts by minutes.
var delay = regexp.MustCompile(`(?m)^ *for: .*\n`)

// startPrometheus starts Prometheus with the alerts of deploy/monitoring, without their delays.
func startPrometheus(t *testing.T, c *harness.Cluster) *prometheus {
	t.Helper()
	if _, err := exec.LookPath("prometheus"); err != nil {
		if os.Getenv(harness.StrictEnv) == "1" {
			t.Fatalf("prometheus is not installed (Debian package prometheus), and %s=1", harness.StrictEnv)
		}
		t.Skip("prometheus is not installed (Debian package prometheus)")
	}
	var targets strings.Builder
	for _, r := range c.Replicas {
		fmt.Fprintf(&targets, "  - {targets: [%q], labels: {instance: %q}}\n", r.HTTP, r.Name+":4161")
	}
	rules, err := os.ReadFile("../../deploy/monitoring/rules.yaml")
	dir := t.TempDir()
	config := fmt.Sprintf(`
global: {scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}
rule_files: [rules.yaml]
scrape_configs:
- job_name: raftlookupd
  static_configs:
%[1]s- job_name: queues
  metrics_path: /metrics/queues
  scrape_interval: 3s
  scrape_timeout: 3s
  static_configs: [{targets: [%[2]q], labels: {job: raftlookupd, scrape: queues}}]
- job_name: nsqd
  http_sd_configs: [{url: "http://%[2]s/sd/nsqd", refresh_interval: 1s}]
`, targets.String(), c.Replicas[0].HTTP)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "rules.yaml"), delay.ReplaceAll(rules, nil), 0o600),
		os.WriteFile(filepath.Join(dir, "prometheus.yaml"), []byte(config), 0o600)); err != nil {
		t.Fatal(err)
	}
	p := &prometheus{http: harness.FreeAddress(t), client: harness.NewHTTPClient()}
	t.Cleanup(p.client.CloseIdleConnections)
	harness.StartProcess(t, "prometheus", "prometheus", "--config.file="+filepath.Join(dir, "prometheus.yaml"),
		"--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+p.http)
	harness.Eventually(t, harness.Timeout, func() error {
		return harness.Call(p.client, http.MethodGet, "http://"+p.http+"/-/ready", "", nil)
	})
	return p
}

// values returns the results of a query as label=value, sorted.
func (p *prometheus) values(query, label string) ([]string, error) {
	var response struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	err := harness.Call(p.client, http.MethodGet, "http://"+p.http+"/api/v1/query?query="+url.QueryEscape(query),
		"", &response)
	var all []string
	for _, r := range response.Data.Result {
		all = append(all, fmt.Sprintf("%s=%v", r.Metric[label], r.Value[1]))
	}
	slices.Sort(all)
	return all, err
}

// waitFor waits until a query returns the wanted results.
func (p *prometheus) waitFor(t *testing.T, query, label string, want ...string) {
	t.Helper()
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		got, err := p.values(query, label)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("%s: %q, want %q", query, got, want)
		}
		return err
	})
}

// waitForDashboard waits until every panel of the Grafana dashboard has data from now on.
func (p *prometheus) waitForDashboard(t *testing.T) {
	t.Helper()
	d, start := readDashboard(t), time.Now()
	countSeries := func(query string) (int, error) {
		var response struct {
			Data struct{ Result []struct{} }
		}
		values := url.Values{
			"query": {query},
			"start": {start.Format(time.RFC3339)},
			"end":   {time.Now().Format(time.RFC3339)},
			"step":  {"2s"},
		}
		err := harness.Call(p.client, http.MethodGet, "http://"+p.http+"/api/v1/query_range?"+values.Encode(), "",
			&response)
		return len(response.Data.Result), err
	}
	harness.Eventually(t, harness.Timeout, func() error { return d.hasData(countSeries) })
}

// certificate returns the flags for a certificate that expires in the given number of days.
func certificate(t *testing.T, days int) []string {
	t.Helper()
	long := time.Now().AddDate(-1, 0, days)
	ca, _, err := certs.NewAuthority("ca", long)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(certs.Leaf{Name: "r", Hosts: []string{"127.0.0.1"}}, long)
	cert, key := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	if err := errors.Join(err, os.WriteFile(cert, pair.Cert, 0o600), os.WriteFile(key, pair.Key, 0o600)); err != nil {
		t.Fatal(err)
	}
	return []string{"-tls-cert", cert, "-tls-key", key}
}

// diverge corrupts a follower's registry in memory, and transfers leadership so that the follower
// notices.
func diverge(t *testing.T, c *harness.Cluster, follower *harness.Replica) {
	t.Helper()
	const topic = "a-name-that-memory-forgets"
	leader := c.WaitForLeader(t)
	if err := leader.Post("/topic/create?topic=" + topic); err != nil {
		t.Fatal(err)
	}
	c.WaitConverged(t)
	harness.CorruptMemory(t, follower.Process, topic)
	next := c.Replicas[slices.IndexFunc(c.Replicas, func(r *harness.Replica) bool {
		return r != leader && r != follower
	})]
	if err := leader.Post("/topic/delete?topic=" + topic); err != nil {
		t.Fatal(err)
	}
	// A new leader has the fingerprints compared at the start of its term.
	harness.Eventually(t, harness.ClusterTimeout, func() error { return next.HasNoTopic(topic) })
	if err := leader.Post("/cluster/transfer?name=" + next.Name); err != nil {
		t.Fatal(err)
	}
}

// TestPrometheus runs a real Prometheus, which must scrape the cluster, discover its nsqds, fill
// the dashboard, and fire alerts for real faults only.
func TestPrometheus(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3, certificate(t, 5)...)
	n := harness.StartNsqdFor(t, c.TCPAddresses()...)
	err := errors.Join(n.Post("/topic/create?topic=t", ""), n.Post("/channel/create?topic=t&channel=c", ""))
	if err != nil {
		t.Fatal(err)
	}
	p := startPrometheus(t, c)
	p.waitFor(t, `count(up{job="raftlookupd",scrape=""} == 1)`, "", "=3")
	p.waitFor(t, `sum(raftlookupd_registry_producers)`, "", "=3") // each of three replicas counts the one nsqd
	p.waitFor(t, `count by (instance) (up{job="nsqd"})`, "instance", n.HTTP+"=1")
	// Only the leader exports the next two metrics. A 0 from a follower would fire alerts.
	p.waitFor(t, `count(raftlookupd_failure_tolerance == 1)`, "", "=1")
	p.waitFor(t, `count(raftlookupd_replica_lag_entries == 0)`, "", "=2")
	p.waitForDashboard(t)
	const firing = `count by (alertname) (ALERTS{alertstate="firing"})`
	p.waitFor(t, firing, "alertname", "RaftlookupdCertificateExpires=3")
	wrong := c.Follower(t)
	diverge(t, c, wrong)
	p.waitFor(t, firing, "alertname", "RaftlookupdCertificateExpires=3", "RaftlookupdRegistryDiverged=1")
	wrong.Kill()
	p.waitFor(t, firing, "alertname", "RaftlookupdCertificateExpires=2", "RaftlookupdInsufficientReplicas=1")
	c.WaitForLeader(t).Kill()
	p.waitFor(t, firing, "alertname", "RaftlookupdCertificateExpires=1", "RaftlookupdNoLeader=1")
}

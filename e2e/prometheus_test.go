package e2e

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

	"github.com/raftlookupd/raftlookupd/e2e/dashboard"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// prometheus is a real Prometheus that scrapes a cluster twice a second.
type prometheus struct {
	http   string
	client *http.Client
}

// delay matches the lines that delay an alert by minutes.
var delay = regexp.MustCompile(`(?m)^ *for: .*\n`)

// startPrometheus starts Prometheus with the alerts of deploy/monitoring, without their delays.
func startPrometheus(t *testing.T, c *cluster) *prometheus {
	t.Helper()
	if _, err := exec.LookPath("prometheus"); err != nil {
		if os.Getenv(strict) == "1" {
			t.Fatalf("prometheus is not installed (Debian package prometheus), and %s=1", strict)
		}
		t.Skip("prometheus is not installed (Debian package prometheus)")
	}
	var targets strings.Builder
	for _, r := range c.replicas {
		fmt.Fprintf(&targets, "  - {targets: [%q], labels: {instance: %q}}\n", r.http, r.name+":4161")
	}
	rules, err := os.ReadFile("../deploy/monitoring/rules.yaml")
	dir := t.TempDir()
	config := fmt.Sprintf(`
global: {scrape_interval: 500ms, scrape_timeout: 500ms, evaluation_interval: 500ms}
rule_files: [rules.yaml]
scrape_configs:
- job_name: raftlookupd
  static_configs:
%s- job_name: nsqd
  http_sd_configs: [{url: "http://%s/sd/nsqd", refresh_interval: 1s}]
`, targets.String(), c.replicas[0].http)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "rules.yaml"), delay.ReplaceAll(rules, nil), 0o600),
		os.WriteFile(filepath.Join(dir, "prometheus.yaml"), []byte(config), 0o600)); err != nil {
		t.Fatal(err)
	}
	p := &prometheus{http: freeAddress(t), client: newHTTPClient()}
	t.Cleanup(p.client.CloseIdleConnections)
	startProcess(t, "prometheus", "prometheus", "--config.file="+filepath.Join(dir, "prometheus.yaml"),
		"--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+p.http)
	eventually(t, patience, func() error {
		return call(p.client, http.MethodGet, "http://"+p.http+"/-/ready", "", nil)
	})
	return p
}

// values returns the results of a query as label=value, sorted.
func (p *prometheus) values(query, label string) ([]string, error) {
	var answer struct {
		Data struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	err := call(p.client, http.MethodGet, "http://"+p.http+"/api/v1/query?query="+url.QueryEscape(query), "", &answer)
	var all []string
	for _, r := range answer.Data.Result {
		all = append(all, fmt.Sprintf("%s=%v", r.Metric[label], r.Value[1]))
	}
	slices.Sort(all)
	return all, err
}

// shows waits until a query has these results.
func (p *prometheus) shows(t *testing.T, query, label string, want ...string) {
	t.Helper()
	eventually(t, clusterPatience, func() error {
		got, err := p.values(query, label)
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("%s: %q, want %q", query, got, want)
		}
		return err
	})
}

// during returns the results of a query over a period.
func (p *prometheus) during(query string, over dashboard.Period) ([]dashboard.Series, error) {
	var answer struct {
		Data struct{ Result []dashboard.Series }
	}
	values := url.Values{
		"query": {query},
		"start": {over.From.Format(time.RFC3339)},
		"end":   {over.To.Format(time.RFC3339)},
		"step":  {over.Step.String()},
	}
	err := call(p.client, http.MethodGet, "http://"+p.http+"/api/v1/query_range?"+values.Encode(), "", &answer)
	return answer.Data.Result, err
}

// fillsDashboard waits until each panel of the dashboard has its data since a time.
func (p *prometheus) fillsDashboard(t *testing.T, since time.Time) *dashboard.Dashboard {
	t.Helper()
	d, err := dashboard.Read("../deploy/monitoring/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error {
		return d.Fill(dashboard.Period{From: since, To: time.Now(), Step: 2 * time.Second}, p.during)
	})
	return d
}

// certificate returns flags for a certificate that expires in so many days.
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

// differs changes the registry of a follower. The follower notices when another replica becomes the leader.
func (c *cluster) differs(t *testing.T, follower *replica) {
	t.Helper()
	const topic = "a-name-that-memory-forgets"
	leader := c.settle(t)
	if err := leader.post("/topic/create?topic=" + topic); err != nil {
		t.Fatal(err)
	}
	c.agree(t)
	spoilMemory(t, follower.process, topic)
	next := c.replicas[slices.IndexFunc(c.replicas, func(r *replica) bool { return r != leader && r != follower })]
	if err := leader.post("/topic/delete?topic=" + topic); err != nil {
		t.Fatal(err)
	}
	// A new leader compares its registry at the beginning of its term.
	eventually(t, clusterPatience, func() error { return next.hasNoTopic(topic) })
	if err := leader.post("/cluster/transfer?name=" + next.name); err != nil {
		t.Fatal(err)
	}
}

// TestPrometheus runs Prometheus, which must scrape a cluster, find its nsqds, and fire alerts only for the real
// faults.
func TestPrometheus(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, certificate(t, 5)...)
	n := startNsqdFor(t, c.tcp()...)
	p := startPrometheus(t, c)
	p.shows(t, `count(up{job="raftlookupd"} == 1)`, "", "=3")
	p.shows(t, `sum(raftlookupd_registry_producers)`, "", "=3") // each replica counts the only nsqd
	p.shows(t, `count by (instance) (up{job="nsqd"})`, "instance", n.http+"=1")
	// Only the leader exports this value. A 0 from a follower would fire alerts.
	p.shows(t, `count(raftlookupd_failure_tolerance == 1)`, "", "=1")
	p.shows(t, `count(raftlookupd_replica_lag_entries == 0)`, "", "=2")
	p.fillsDashboard(t, time.Now())
	const firing = `count by (alertname) (ALERTS{alertstate="firing"})`
	p.shows(t, firing, "alertname", "RaftlookupdCertificateExpires=3")
	wrong := c.follower(t)
	c.differs(t, wrong)
	p.shows(t, firing, "alertname", "RaftlookupdCertificateExpires=3", "RaftlookupdFailureToleranceZero=1",
		"RaftlookupdNotReady=1", "RaftlookupdRegistryDiverged=1")
	wrong.Kill()
	p.shows(t, firing, "alertname", "RaftlookupdCertificateExpires=2", "RaftlookupdFailureToleranceZero=1",
		"RaftlookupdInsufficientReplicas=1")
	c.settle(t).Kill()
	p.shows(t, `count by (alertname) (ALERTS{alertstate="firing",alertname="RaftlookupdNoLeader"})`,
		"alertname", "RaftlookupdNoLeader=1")
}

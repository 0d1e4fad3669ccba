package manual

import (
	"fmt"
	"os/exec"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// prometheus is a real Prometheus with the shipped alert rules.
type prometheus struct {
	*machine
	targets []string
}

func startPrometheus(m *machine, targets ...string) *prometheus {
	m.t.Helper()
	program, err := exec.LookPath("prometheus")
	harness.Needs(m.t, err)
	m.addProgram(program, "/bin/prometheus")
	m.write("/etc/rules.yaml", harness.ReadFile(m.t, repoRoot+"/deploy/monitoring/rules.yaml"))
	p := &prometheus{machine: m, targets: targets}
	p.configure("{}")
	m.startService("prometheus", "prometheus --config.file=/etc/prometheus.yaml --storage.tsdb.path=data")
	m.eventually("curl -fsS 127.0.0.1:9090/-/ready")
	return p
}

func (p *prometheus) configure(tls string) {
	p.t.Helper()
	p.write("/etc/prometheus.yaml", fmt.Sprintf(`
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [rules.yaml]
scrape_configs:
- job_name: raftlookupd
  tls_config: %s
  static_configs: [{targets: ["%s:4161"]}]
`, tls, strings.Join(p.targets, `:4161", "`)))
}

// trust gives Prometheus a CA. It keeps scraping over plain HTTP, and follows the redirect.
func (p *prometheus) trust(caFile string) {
	p.t.Helper()
	p.configure("{ca_file: " + caFile + "}")
	p.run("systemctl reload prometheus")
}

// query returns a script that prints the label values of each series in a query's result.
func query(expression string) string {
	return fmt.Sprintf(`curl -fsSG 127.0.0.1:9090/api/v1/query --data-urlencode 'query=%s' |
		jq -r '.data.result | map(.metric | join("/")) | sort | .[]'`, expression)
}

// awaitScraped waits until Prometheus can scrape exactly these replicas.
func (p *prometheus) awaitScraped(names ...string) {
	p.t.Helper()
	p.prints(query(`count by (instance) (up == 1)`), strings.Join(names, ":4161 ")+":4161")
}

// activeAlerts prints the alerts that are pending or firing.
var activeAlerts = query(`count by (alertname, kind) (ALERTS)`)

// awaitQuiet waits until no alert is pending, so that none would fire if nothing else happened. It skips
// the rules that look back for minutes. Those stop pending by themselves, before their delay is over.
func (p *prometheus) awaitQuiet() {
	p.t.Helper()
	const looksBack = "Raftlookupd(CommitSlow|GossipDecryptFailures|LookupErrors)"
	p.prints(query(`count by (alertname, kind) (ALERTS{alertname!~"`+looksBack+`"})`), "")
}

// checkFired fails the test unless exactly these alerts have ever fired.
func (p *prometheus) checkFired(want ...string) {
	p.t.Helper()
	fired := query(`count by (alertname, kind) (max_over_time(ALERTS{alertstate="firing"}[1d]))`)
	if got := strings.Join(strings.Fields(p.run(fired)), " "); got != strings.Join(want, " ") {
		p.t.Errorf("the alerts [%s] have fired, want %s", got, want)
	}
}

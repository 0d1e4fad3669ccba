package check

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/grafana-foundation-sdk/go/cog/plugins"
	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// TestAlerts runs the unit tests of the alert rules, and validates the example Prometheus
// configuration.
func TestAlerts(t *testing.T) {
	needs(t, "promtool")
	for _, args := range [][]string{
		{"test", "rules", "rules_test.yaml"},
		{"check", "config", "--lint-fatal", "prometheus.yaml"},
	} {
		cmd := exec.Command("promtool", args...)
		cmd.Dir = filepath.Join(deploy, "monitoring")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", args, err, out)
		}
	}
}

// TestGrafanaKnowsTheDashboard parses the dashboard with Grafana's own library, which also requires
// the options that have defaults.
func TestGrafanaKnowsTheDashboard(t *testing.T) {
	plugins.RegisterDefaultPlugins()
	text, err := os.ReadFile(deploy + "/monitoring/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	//nolint:staticcheck // The dashboard uses the first schema, which every version of Grafana reads.
	var d dashboard.Dashboard
	if err := d.UnmarshalJSONStrict(text); err != nil {
		for line := range strings.Lines(err.Error()) {
			if !strings.Contains(line, "required field is missing") {
				t.Error(line)
			}
		}
	}
	if err := d.Validate(); err != nil || len(d.Panels) < 20 {
		t.Errorf("%d panels: %v", len(d.Panels), err)
	}
}

// TestPodMonitorFindsTheReplicas checks the PodMonitor against the pods of the manifests.
func TestPodMonitorFindsTheReplicas(t *testing.T) {
	m, err := readManifests(deploy + "/kubernetes")
	var monitor struct {
		APIVersion string            `json:"apiVersion"`
		Kind       string            `json:"kind"`
		Metadata   metav1.ObjectMeta `json:"metadata"`
		Spec       struct {
			Selector            metav1.LabelSelector `json:"selector"`
			PodMetricsEndpoints []struct {
				Port        string              `json:"port"`
				Path        string              `json:"path"`
				Interval    string              `json:"interval"`
				Relabelings []map[string]string `json:"relabelings"`
			} `json:"podMetricsEndpoints"`
		} `json:"spec"`
	}
	text, readErr := os.ReadFile(deploy + "/monitoring/podmonitor.yaml")
	if err := errors.Join(err, readErr, yaml.UnmarshalStrict(text, &monitor)); err != nil {
		t.Fatal(err)
	}
	pod := m.set.Spec.Template
	if s, err := metav1.LabelSelectorAsSelector(&monitor.Spec.Selector); err != nil ||
		!s.Matches(labels.Set(pod.Labels)) {
		t.Errorf("it does not select the pods: %v", err)
	}
	for _, e := range monitor.Spec.PodMetricsEndpoints {
		if !slices.ContainsFunc(pod.Spec.Containers[0].Ports, func(p corev1.ContainerPort) bool {
			return p.Name == e.Port && p.ContainerPort == 4161
		}) {
			t.Errorf("port %s is not that of HTTP", e.Port)
		}
		if e.Path == "/metrics" && e.Interval != "15s" {
			t.Errorf("the interval is %q, but the dashboard's rates assume 15s", e.Interval)
		}
	}
	if len(monitor.Spec.PodMetricsEndpoints) != 2 {
		t.Error("it must scrape /metrics and /metrics/queues")
	}
}

package check

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	"helm.sh/helm/v4/pkg/chart/v2/lint"
	"helm.sh/helm/v4/pkg/chart/v2/lint/support"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	chartutil "helm.sh/helm/v4/pkg/chart/v2/util"
	"helm.sh/helm/v4/pkg/engine"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

const chart = deploy + "/helm"

var update = flag.Bool("update", false, "write the manifests that come from the chart")

// render returns the output of `helm template raftlookupd -n nsq` by template name, omitting
// templates that render nothing.
func render(values common.Values) (map[string]string, error) {
	return renderOver(values, runningObjects(nil))
}

// renderOver is like render, for a cluster that the templates can look into.
func renderOver(values common.Values, cluster engine.ClientProvider) (map[string]string, error) {
	c, err := loader.LoadDir(chart)
	if err != nil {
		return nil, err
	}
	release := common.ReleaseOptions{Name: "raftlookupd", Namespace: "nsq", Revision: 1, IsInstall: true}
	all, err := util.ToRenderValues(c, values, release, common.DefaultCapabilities)
	if err != nil {
		return nil, err
	}
	files, err := engine.RenderWithClientProvider(c, all, cluster)
	made := map[string]string{}
	for name, text := range files {
		if text = strings.TrimSpace(text); text != "" {
			made[filepath.Base(name)] = text + "\n"
		}
	}
	return made, err
}

// manifestsOf returns the manifests of the chart with these values.
func manifestsOf(values common.Values) (m manifests, err error) {
	files, err := render(values)
	for name, text := range files {
		if name != "NOTES.txt" {
			err = errors.Join(err, m.addAll(name, []byte(text)))
		}
	}
	return m, err
}

// securedValues returns the values of deploy/secure, with its auth file.
func securedValues() (common.Values, error) {
	values, err := common.ReadValuesFile(deploy + "/secure/values.yaml")
	rules, readErr := os.ReadFile(deploy + "/secure/auth.toml")
	if err := errors.Join(err, readErr); err != nil {
		return nil, err
	}
	values["nsqlookupd"].(map[string]any)["auth"] = map[string]any{"file": string(rules)}
	return values, nil
}

// TestManifestsComeFromTheChart compares the manifests for kubectl with the chart, or writes them with -update.
func TestManifestsComeFromTheChart(t *testing.T) {
	plain, err := render(nil)
	values, valuesErr := securedValues()
	secured, securedErr := render(values)
	if err := errors.Join(err, valuesErr, securedErr); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{}
	for name, text := range plain {
		want["kubernetes/"+name] = text
	}
	delete(want, "kubernetes/NOTES.txt")
	delete(secured, "NOTES.txt")
	var documents []string
	for _, name := range slices.Sorted(maps.Keys(secured)) {
		documents = append(documents, secured[name])
	}
	want["secure/kubernetes.yaml"] = strings.Join(documents, "---\n")
	// The CronJobs are optional, so no kustomization lists them.
	for dir, values := range map[string]common.Values{"kubernetes": {}, "secure": values} {
		files, err := render(util.CoalesceTables(set("nsqlookupd.backup.enabled", true), values))
		if err != nil {
			t.Fatal(err)
		}
		want[dir+"/backup.yaml"] = files["backup.yaml"]
	}
	for name, text := range want {
		text = "# Generated from deploy/helm by `make manifests`. Do not edit.\n" + text
		file := filepath.Join(deploy, name)
		if *update {
			err = errors.Join(err, os.WriteFile(file, []byte(text), 0o644))
		} else if is, readErr := os.ReadFile(file); readErr != nil || string(is) != text {
			t.Errorf("%s is not what the chart makes (%v): run `make manifests`", file, readErr)
		}
	}
	if err != nil {
		t.Error(err)
	}
}

// valuesFiles returns the sets of values to test: the examples, and the files in the chart's ci
// directory, which Helm's own tools also use.
func valuesFiles(t *testing.T) map[string]common.Values {
	t.Helper()
	secured, err := securedValues()
	sets := map[string]common.Values{"secure": secured}
	for _, pattern := range []string{chart + "/ci/*-values.yaml", root + "/examples/helm/*.yaml"} {
		files, globErr := filepath.Glob(pattern)
		err = errors.Join(err, globErr, unless(len(files) > 0, "no file is %s", pattern))
		for _, file := range files {
			values, readErr := common.ReadValuesFile(file)
			err = errors.Join(err, readErr)
			sets[strings.TrimSuffix(filepath.Base(file), ".yaml")] = values
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return sets
}

// TestChart lints the chart like `helm lint --strict`, and checks its output as strictly as the
// plain manifests.
func TestChart(t *testing.T) {
	stops := stopLimit(t)
	for name, values := range valuesFiles(t) {
		t.Run(name, func(t *testing.T) {
			for _, m := range lint.RunAll(chart, values, "nsq").Messages {
				if m.Severity >= support.WarningSev {
					t.Error(m)
				}
			}
			m, err := manifestsOf(values)
			if err != nil {
				t.Fatal(err)
			}
			if err := m.check(stops); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestChartArchive loads the archive that `make chart` builds for a release.
func TestChartArchive(t *testing.T) {
	bin := t.TempDir()
	if out, err := exec.Command("make", "-C", root, "chart", "CHARTS="+bin).CombinedOutput(); err != nil {
		t.Fatalf("make chart: %v\n%s", err, out)
	}
	c, err := loader.LoadFile(filepath.Join(bin, "raftlookupd-"+version.Binary+".tgz"))
	if err != nil {
		t.Fatal(err)
	}
	folder, err := loader.LoadDir(chart)
	if err != nil {
		t.Fatal(err)
	}
	same := func(a, b *common.File) bool { return a.Name == b.Name && bytes.Equal(a.Data, b.Data) }
	if !slices.EqualFunc(c.Templates, folder.Templates, same) || !reflect.DeepEqual(c.Values, folder.Values) {
		t.Error("the archive differs from the folder")
	}
	if c.Metadata.Version != version.Binary || c.Metadata.AppVersion != version.Binary {
		t.Errorf("Chart.yaml has the versions %s and %s, want %s",
			c.Metadata.Version, c.Metadata.AppVersion, version.Binary)
	}
	if !chartutil.IsCompatibleRange(c.Metadata.KubeVersion, "v1.30.4-gke.1348000") {
		t.Errorf("Helm refuses the chart for Kubernetes 1.30, because it wants %s", c.Metadata.KubeVersion)
	}
}

// set returns values that override only the one at the given path.
func set(path string, value any) common.Values {
	keys := strings.Split(path, ".")
	for _, key := range slices.Backward(keys) {
		value = map[string]any{key: value}
	}
	return value.(map[string]any)
}

func TestChartRejectsWhatCannotWork(t *testing.T) {
	for _, c := range []struct {
		path  string
		value any
		want  string
	}{
		{"replicaCount", 5, "replicaCount"},
		{"nsqlookupd.replicas", 5, "replicas"},
		{"nsqlookupd.podManagementPolicy", "OrderedReady", "remove it from your values"},
		{"nsqlookupd.replicaCount", 0, "replicaCount"},
		{"nsqlookupd.backup.keep", 0, "keep"},
		{"nsqlookupd.preStopSleepSeconds", 0, "preStopSleepSeconds"},
		{"nsqlookupd.backup", map[string]any{"enabled": true, "certificateSecret": "client"}, "tls.enabled"},
		{"nsqlookupd", map[string]any{
			"backup":        map[string]any{"enabled": true},
			"auth":          map[string]any{"existingSecret": "auth"},
			"networkPolicy": map[string]any{"enforced": true},
		}, "backup.tokenSecret"},
		{"nsqlookupd", map[string]any{
			"tls":       map[string]any{"enabled": true},
			"extraArgs": []any{"-tls-client-auth-policy=require-verify"},
		}, "nsqd cannot present"},
		{"nsqlookupd.nsqdsConnectTo", "Service", "nsqdsConnectTo"},
		{"nsqlookupd.podLabels", map[string]any{"app.kubernetes.io/name": "other"}, "selects the pods"},
		{"nsqlookupd.podLabels.spot", true, "spot"},
	} {
		if _, err := render(set(c.path, c.value)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s=%v: %v; want %q", c.path, c.value, err, c.want)
		}
	}
}

// TestAddingReplicasRestartsNone compares the templates of the pods, because a StatefulSet restarts its pods only when
// their template changes.
func TestAddingReplicasRestartsNone(t *testing.T) {
	three, err := manifestsOf(nil)
	five, fiveErr := manifestsOf(common.Values{
		"nsqlookupd": map[string]any{"replicaCount": 5, "bootstrapExpect": 3},
	})
	if err := errors.Join(err, fiveErr); err != nil {
		t.Fatal(err)
	}
	if *five.set.Spec.Replicas != 5 || !reflect.DeepEqual(three.set.Spec.Template, five.set.Spec.Template) {
		t.Errorf("the pods of %d replicas differ: %v and %v",
			*five.set.Spec.Replicas, five.set.Spec.Template, three.set.Spec.Template)
	}
}

func TestPodLabels(t *testing.T) {
	m, err := manifestsOf(set("nsqlookupd.podLabels.team", "queues"))
	if err != nil {
		t.Fatal(err)
	}
	pod, selector := m.set.Spec.Template.Labels, m.set.Spec.Selector.MatchLabels
	if pod["team"] != "queues" || pod["app.kubernetes.io/name"] != "raftlookupd" || len(selector) != 1 {
		t.Errorf("the pods have the labels %v, and the selector is %v", pod, selector)
	}
}

// Helm passes the value that a parent chart's condition reads on to the dependency.
func TestChartAcceptsTheConditionOfAParent(t *testing.T) {
	if _, err := render(set("enabled", true)); err != nil {
		t.Error(err)
	}
}

func TestPreStopSleep(t *testing.T) {
	const key = "nsqlookupd.preStopSleepSeconds"
	for name, c := range map[string]struct {
		values       common.Values
		sleep, grace int64
	}{
		"the default":                      {nil, 20, 55},
		"reuse-values from an older chart": {set(key, nil), 20, 55},
		"--set":                            {set(key, int64(5)), 5, 40},
		"a values file":                    {set(key, float64(200)), 200, 235},
	} {
		m, err := manifestsOf(c.values)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		pod := m.set.Spec.Template.Spec
		sleep, grace := pod.Containers[0].Lifecycle.PreStop.Sleep.Seconds, *pod.TerminationGracePeriodSeconds
		if sleep != c.sleep || grace != c.grace {
			t.Errorf("%s: the sleep is %d s and the grace period %d s, want %d and %d",
				name, sleep, grace, c.sleep, c.grace)
		}
	}
}

func TestNsqdExemption(t *testing.T) {
	enabled := func() common.Values { return set("nsqlookupd.tls.enabled", true) }
	secure := func() common.Values { return valuesFiles(t)["secure"] }
	off := func() common.Values {
		return set("nsqlookupd.tls", map[string]any{"enabled": true, "exemptNsqd": false})
	}
	older := set("nsqlookupd.tls", map[string]any{"enabled": true, "exemptNsqd": nil})
	for name, c := range map[string]struct {
		values    common.Values
		extraArgs []any
		want      bool
	}{
		"the default":                          {enabled(), []any{}, true},
		"reuse-values from a chart without it": {older, []any{}, true},
		"false":                                {off(), []any{}, false},
		"false, with the flag":                 {off(), []any{"-tls-exempt-nsqd"}, true},
		"secure, with other flags":             {secure(), []any{"-tombstone-lifetime=1m"}, true},
		"secure, with the flag off":            {secure(), []any{"-tls-exempt-nsqd=false"}, false},
		"secure, with a stricter flag":         {secure(), []any{"-tls-required=all"}, false},
	} {
		c.values["nsqlookupd"].(map[string]any)["extraArgs"] = c.extraArgs
		m, err := manifestsOf(c.values)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if program, err := parsed(m.commandLine(0)); err != nil || program.Security.ExemptsNsqd() != c.want {
			t.Errorf("%s: %+v, %v; want the exemption to be %v", name, program.Security, err, c.want)
		}
	}
}

func TestMonitorUsesHTTPSOnceItCan(t *testing.T) {
	for _, c := range []struct {
		enabled, required bool
		namespace         string
		extraArgs         any
		want              bool
	}{
		{false, true, "", nil, false},
		{true, false, "", nil, true},
		{true, false, "nsq", nil, true},
		{true, false, "monitoring", nil, false},
		{true, true, "monitoring", nil, true},
		{true, false, "", []any{"-tls-client-auth-policy=request"}, true},
		{true, false, "", []any{"-tls-client-auth-policy=require-verify"}, false},
		{true, false, "", []any{"--tls-client-auth-policy", "require"}, false},
	} {
		values := set("metrics.serviceMonitor", map[string]any{"enabled": true, "namespace": c.namespace})
		values["nsqlookupd"] = map[string]any{
			"tls":       map[string]any{"enabled": c.enabled, "required": c.required},
			"extraArgs": c.extraArgs,
		}
		m, err := manifestsOf(values)
		if err != nil {
			t.Fatal(err)
		}
		if got := m.monitor.Spec.Endpoints[0].TLSConfig != nil; got != c.want {
			t.Errorf("%+v: HTTPS is %v", c, got)
		}
	}
}

// TestNotes checks that the notes give clients the addresses that the pods are configured for.
func TestNotes(t *testing.T) {
	for name, values := range valuesFiles(t) {
		files, err := render(values)
		m, manifestsErr := manifestsOf(values)
		if err := errors.Join(err, manifestsErr); err != nil {
			t.Fatal(err)
		}
		var hosts []string
		for i := range *m.set.Spec.Replicas {
			hosts = append(hosts, fmt.Sprintf("%s-%d.%s.nsq.svc", m.set.Name, i, m.set.Spec.ServiceName))
		}
		if name == "service-name-values" {
			hosts = []string{m.set.Name + ".nsq"}
		}
		for flag, port := range map[string]string{"-lookupd-tcp-address=": ":4160", "-lookupd-http-address=": ":4161"} {
			var want, got []string
			for _, host := range hosts {
				want = append(want, host+port)
			}
			for word := range strings.FieldsSeq(files["NOTES.txt"]) {
				if address, ok := strings.CutPrefix(word, flag); ok {
					got = append(got, address)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s: the notes have %s%q, want %q", name, flag, got, want)
			}
		}
		if pod := cmp.Or(m.set.Name, "?") + "-0 -- /lookupctl members\n"; !strings.Contains(files["NOTES.txt"], pod) {
			t.Errorf("%s: the notes lack %q", name, pod)
		}
	}
}

func TestNotesWarnWithoutPersistence(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		files, err := render(set("nsqlookupd.persistence.enabled", enabled))
		if err != nil {
			t.Fatal(err)
		}
		if notes := files["NOTES.txt"]; strings.Contains(notes, "WARNING: nsqlookupd.persistence") == enabled {
			t.Errorf("persistence.enabled=%v: want a warning only without persistence, got\n%s", enabled, notes)
		}
	}
}

func TestCertificateCoversTheSuggestedAddresses(t *testing.T) {
	for _, mode := range []string{"replicas", "service"} {
		values := util.MergeTables(set("nsqlookupd.tls.enabled", true), set("nsqlookupd.nsqdsConnectTo", mode))
		files, err := render(values)
		m, manifestsErr := manifestsOf(values)
		if err := errors.Join(err, manifestsErr); err != nil {
			t.Fatal(err)
		}
		var certificate x509.Certificate
		for _, c := range m.certs {
			certificate.DNSNames = append(certificate.DNSNames, c.Spec.DNSNames...)
		}
		for _, file := range []string{"services.yaml", "NOTES.txt"} {
			found := regexp.MustCompile(`-lookupd-\w+-address=([^:]+):`).FindAllStringSubmatch(files[file], -1)
			err := unless(len(found) > 0, "it suggests no address")
			for _, host := range found {
				err = errors.Join(err, certificate.VerifyHostname(host[1]))
			}
			if err != nil {
				t.Errorf("%s for %s: %v", file, mode, err)
			}
		}
	}
}

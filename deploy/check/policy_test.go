package check

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// withPolicy returns the values of a release with both jobs, and with these settings of the NetworkPolicy.
func withPolicy(settings map[string]any) common.Values {
	return common.Values{"nsqlookupd": map[string]any{
		"backup":        map[string]any{"enabled": true},
		"upgradeCheck":  map[string]any{"enabled": true},
		"networkPolicy": settings,
	}}
}

func TestClosedClientPortsAdmitOnlyOurPods(t *testing.T) {
	// The names of the jobs are shortened to fit.
	for _, name := range []string{"raftlookupd", strings.Repeat("x", 50)} {
		values := withPolicy(map[string]any{"allowExternal": false})
		m, err := manifestsOf(util.MergeTables(values, set("nsqlookupd.fullnameOverride", name)))
		if err != nil {
			t.Fatal(err)
		}
		var want []string
		for _, pod := range []corev1.PodTemplateSpec{
			m.set.Spec.Template, m.backup.Spec.JobTemplate.Spec.Template, m.upgradeCheck.Spec.Template,
		} {
			want = append(want, pod.Labels["app.kubernetes.io/name"])
		}
		from := m.network.Spec.Ingress[0].From
		if len(from) != 1 || !slices.Equal(from[0].PodSelector.MatchExpressions[0].Values, want) {
			t.Errorf("the client ports admit %v, want %v", from, want)
		}
	}
}

// A network plugin may refuse each new pod at first, so a backup behind closed ports must retry in the same pod.
func TestAllowExternal(t *testing.T) {
	const opens, closes = "opens ports 4160 and 4161 to everybody", "admits no clients"
	for name, c := range map[string]struct {
		value   any
		note    string
		restart corev1.RestartPolicy
	}{
		"true":  {true, opens, corev1.RestartPolicyNever},
		"unset": {nil, opens, corev1.RestartPolicyNever},
		"false": {false, closes, corev1.RestartPolicyOnFailure},
	} {
		m, err := manifestsOf(withPolicy(map[string]any{"allowExternal": c.value}))
		if err != nil {
			t.Fatal(err)
		}
		if from := m.network.Spec.Ingress[0].From; (len(from) == 0) != (c.note == opens) {
			t.Errorf("%s: the client ports admit %v", name, from)
		}
		if got := m.backup.Spec.JobTemplate.Spec.Template.Spec.RestartPolicy; got != c.restart {
			t.Errorf("%s: backups have the restartPolicy %s, want %s", name, got, c.restart)
		}
		files, err := render(withPolicy(map[string]any{"allowExternal": c.value}))
		if notes := files["NOTES.txt"]; err != nil || !strings.Contains(notes, c.note) {
			t.Errorf("%s: the notes lack %q (%v):\n%s", name, c.note, err, notes)
		}
	}
}

// The chart must refuse exactly the values with which a replica would refuse to start.
func TestRestrictedClientsNeedClosedClusterPorts(t *testing.T) {
	const confirm, addFlag = "set nsqlookupd.networkPolicy.enforced=true", "add -cluster-firewalled"
	type policy = map[string]any
	var (
		rendered = policy{}
		enforced = policy{"enforced": true}
		none     = policy{"enabled": false}
	)
	for _, c := range []struct {
		policy           policy
		hasAuth          bool
		clusterTLS, flag string
		advice           string
	}{
		{rendered, false, "", "", ""},
		{rendered, true, "", "", confirm},
		{rendered, true, "prefer", "", confirm},
		{rendered, true, "require", "", ""},
		{rendered, true, "", "-gossip-key-file=/keys/gossip", ""},
		{rendered, true, "", "-cluster-firewalled=true", ""},
		{rendered, true, "", "-cluster-firewalled=false", confirm},
		{rendered, false, "", "-auth-file=/auth.toml", confirm},
		{rendered, false, "", "-allow-nsqd=10.0.0.0/8", confirm},
		{rendered, false, "", "-http-address=$(POD_IP):4161", confirm},
		{rendered, false, "", "-tcp-address=127.0.0.1:4160", confirm},
		{rendered, false, "", "-tcp-address=[::1]:4160", confirm},
		{rendered, false, "", "-http-address=0.0.0.0:4161", ""},
		{rendered, false, "", "-http-address=[::]:4161", ""},
		{rendered, false, "", "-tcp-address=:4160", ""},
		{enforced, true, "", "", ""},
		{enforced, true, "prefer", "", ""},
		{policy{"enabled": false, "enforced": true}, true, "", "", addFlag},
		{none, true, "require", "", ""},
		{none, false, "", "", ""},
		{none, false, "prefer", "", ""},
		{none, true, "", "", addFlag},
		{none, true, "", "-cluster-firewalled", ""},
		{none, true, "", "-cluster-tls=off", ""},
		{none, true, "prefer", "", addFlag},
		{none, true, "prefer", "-cluster-firewalled", ""},
	} {
		values := map[string]any{
			"networkPolicy": c.policy,
			"tls":           map[string]any{"enabled": c.clusterTLS != "", "cluster": c.clusterTLS},
		}
		if c.hasAuth {
			values["auth"] = map[string]any{"existingSecret": "auth"}
		}
		if c.flag != "" {
			values["extraArgs"] = []any{c.flag}
		}
		m, err := manifestsOf(set("nsqlookupd", values))
		if c.advice != "" {
			if err == nil || !strings.Contains(err.Error(), c.advice) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		if err == nil {
			_, err = parsed(m.commandLine(0))
		}
		if err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The chart cannot see a restriction in a configuration file, or one that is added to the plain manifests.
func TestAPolicyAloneDoesNotVouchForAFirewall(t *testing.T) {
	m, err := readManifests(deploy + "/kubernetes")
	if err != nil {
		t.Fatal(err)
	}
	if program, err := parsed(m.commandLine(0)); err != nil || program.ClusterFirewalled {
		t.Errorf("the manifests confirm a firewall, or are rejected: %v", err)
	}
}

// The chart's variables override a configuration file, so they must not state what the values leave open.
func TestChartKeepsTheClusterTLSOfAConfigurationFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "raftlookupd.toml")
	for _, mode := range []api.TLSMode{api.TLSPrefer, api.TLSRequire} {
		text := fmt.Sprintf("cluster_tls = %q\n", mode) +
			"cluster_tls_ca = 'ca'\ncluster_tls_cert = 'c'\ncluster_tls_key = 'k'"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		m, err := manifestsOf(set("nsqlookupd", map[string]any{
			"auth":          map[string]any{"existingSecret": "auth"},
			"extraArgs":     []any{"-config=" + file},
			"networkPolicy": map[string]any{"enforced": true},
		}))
		if err != nil {
			t.Fatal(err)
		}
		if program, err := parsed(m.commandLine(0)); err != nil || program.ClusterTLS.Mode != mode {
			t.Errorf("with %s in the file, a replica has %q: %v", mode, program.ClusterTLS.Mode, err)
		}
	}
}

func TestChartDoesNotOpenAClosedNamespaceUnasked(t *testing.T) {
	policy := func(name, spec string) *unstructured.Unstructured {
		var object map[string]any
		if err := yaml.Unmarshal([]byte("{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, "+
			"metadata: {namespace: nsq, name: "+name+"}, spec: {"+spec+"}}"), &object); err != nil {
			t.Fatal(err)
		}
		return &unstructured.Unstructured{Object: object}
	}
	selecting := func(selector string) runningObjects {
		return runningObjects{policy("deny", "policyTypes: [Ingress], podSelector: {"+selector+"}")}
	}
	expression := func(key, operator, values string) runningObjects {
		return selecting("matchExpressions: [{key: " + key + ", operator: " + operator + ", values: [" + values + "]}]")
	}
	const own = "policyTypes: [Ingress], podSelector: {matchLabels: {app.kubernetes.io/name: raftlookupd}}, ingress: "
	open := policy("raftlookupd", own+"[{ports: [{port: 4160}]}]")
	for name, c := range map[string]struct {
		running runningObjects
		allow   any
		fails   bool
	}{
		"no policy":                 {nil, nil, false},
		"a default deny":            {selecting(""), nil, true},
		"a default deny, and true":  {selecting(""), true, false},
		"a default deny, and false": {selecting(""), false, false},
		"only egress": {
			runningObjects{policy("deny", "policyTypes: [Egress], podSelector: {}")}, nil, false,
		},
		"one of the pods' labels":        {selecting("matchLabels: {team: queues}"), nil, true},
		"other pods":                     {selecting("matchLabels: {team: web}"), nil, false},
		"In":                             {expression("team", "In", "web, queues"), nil, true},
		"In, other pods":                 {expression("team", "In", "web"), nil, false},
		"NotIn":                          {expression("tier", "NotIn", "web"), nil, true},
		"Exists":                         {expression("tier", "Exists", ""), nil, false},
		"DoesNotExist":                   {expression("tier", "DoesNotExist", ""), nil, true},
		"an upgrade of an open release":  {runningObjects{open}, nil, false},
		"a default deny that came later": {append(selecting(""), open), nil, true},
		"a default deny that came later, and true": {append(selecting(""), open), true, false},
		"another policy that is open": {
			runningObjects{policy("other", own+"[{ports: [{port: 15008}]}]")}, nil, true,
		},
		"an upgrade of a closed release": {
			runningObjects{policy("raftlookupd", own+"[{from: [{podSelector: {}}]}]")}, nil, true,
		},
	} {
		values := withPolicy(map[string]any{"allowExternal": c.allow})
		_, err := renderOver(util.MergeTables(values, set("nsqlookupd.podLabels.team", "queues")), c.running)
		if (err != nil) != c.fails || (c.fails && !strings.Contains(err.Error(), "allowExternal=false")) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

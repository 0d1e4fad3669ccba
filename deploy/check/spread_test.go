package check

import (
	"fmt"
	"slices"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// placement lists the rules by which the scheduler places a pod.
func placement(pod corev1.PodSpec) (rules []string) {
	for _, c := range pod.TopologySpreadConstraints {
		rules = append(rules, fmt.Sprintf("%s %s %d", c.WhenUnsatisfiable, c.TopologyKey, c.MaxSkew))
	}
	if pod.Affinity == nil {
		return rules
	}
	if pod.Affinity.NodeAffinity != nil {
		rules = append(rules, "node affinity")
	}
	if apart := pod.Affinity.PodAntiAffinity; apart != nil {
		for _, term := range apart.RequiredDuringSchedulingIgnoredDuringExecution {
			rules = append(rules, "never share "+term.TopologyKey)
		}
		for _, term := range apart.PreferredDuringSchedulingIgnoredDuringExecution {
			rules = append(rules, fmt.Sprintf("avoid %s %d %v", term.PodAffinityTerm.TopologyKey, term.Weight,
				term.PodAffinityTerm.LabelSelector.MatchLabels))
		}
	}
	return rules
}

// The scheduler gives no spreading score to a node that lacks the key of any one ScheduleAnyway
// constraint. It scores each term of an anti-affinity by itself.
func TestPodsSpreadOverNodesWithoutZones(t *testing.T) {
	const (
		host = "kubernetes.io/hostname"
		zone = "topology.kubernetes.io/zone"
		pods = "map[app.kubernetes.io/name:raftlookupd]"

		byHost    = "ScheduleAnyway " + host + " 1"
		avoidHost = "avoid " + host + " 100 " + pods
		avoidZone = "avoid " + zone + " 50 " + pods
	)
	constraints := func(when string, skew int, keys ...string) string {
		list := ""
		for _, key := range keys {
			list += fmt.Sprintf("{maxSkew: %d, topologyKey: %s, whenUnsatisfiable: %s},", skew, key, when)
		}
		return "topologySpreadConstraints: [" + list + "]"
	}
	for settings, want := range map[string][]string{
		"": {byHost, avoidHost, avoidZone},
		// What `helm upgrade --reuse-values` carries over from an earlier chart.
		constraints("ScheduleAnyway", 1, host, zone): {byHost, avoidHost, avoidZone},

		"topologySpreadConstraints: []":        nil,
		"topologySpreadConstraints: null":      nil,
		constraints("ScheduleAnyway", 1, host): {byHost},
		constraints("DoNotSchedule", 1, zone):  {"DoNotSchedule " + zone + " 1"},
		constraints("ScheduleAnyway", 2, host, zone): {
			"ScheduleAnyway " + host + " 2", "ScheduleAnyway " + zone + " 2"},

		"affinity: null":               {byHost, avoidHost, avoidZone},
		"affinity: {nodeAffinity: {}}": {byHost, "node affinity", avoidHost, avoidZone},
		"affinity: {nodeAffinity: {}}, topologySpreadConstraints: []": {"node affinity"},
		`affinity: {podAntiAffinity: {
			requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: rack}],
			preferredDuringSchedulingIgnoredDuringExecution: [
				{weight: 7, podAffinityTerm: {topologyKey: row, labelSelector: {matchLabels: {app: nsqd}}}}]}}`: {
			byHost, "never share rack", "avoid row 7 map[app:nsqd]", avoidHost, avoidZone},
	} {
		values, err := common.ReadValues([]byte("nsqlookupd: {" + settings + "}"))
		if err != nil {
			t.Fatal(err)
		}
		m, err := manifestsOf(values)
		if got := placement(m.set.Spec.Template.Spec); err != nil || !slices.Equal(got, want) {
			t.Errorf("{%s}: %q (%v), want %q", settings, got, err, want)
		}
	}
}

// The scheduler measures the skew among the zones that have nodes now. With fewer of them than
// minDomains, it counts an empty zone as well.
func TestThreeZonesNeverShareAZone(t *testing.T) {
	m, err := manifestsOf(valuesFiles(t)["three-zones"])
	if err != nil {
		t.Fatal(err)
	}
	constraints := m.set.Spec.Template.Spec.TopologySpreadConstraints
	if !slices.ContainsFunc(constraints, func(c corev1.TopologySpreadConstraint) bool {
		return c.TopologyKey == corev1.LabelTopologyZone && c.WhenUnsatisfiable == corev1.DoNotSchedule &&
			c.MaxSkew == 1 && ptr.Equal(c.MinDomains, m.set.Spec.Replicas)
	}) {
		t.Errorf("%v lets two of %d replicas share a zone", constraints, *m.set.Spec.Replicas)
	}
}

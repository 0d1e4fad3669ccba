package check

import (
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
)

// runningObjects is a Kubernetes cluster for Helm's lookup function.
type runningObjects []runtime.Object

func (objects runningObjects) GetClientFor(version, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	gvk := schema.FromAPIVersionAndKind(version, kind)
	resource, _ := meta.UnsafeGuessKindToResource(gvk)
	lists := map[schema.GroupVersionResource]string{resource: kind + "List"}
	client := fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists, objects...)
	return client.Resource(resource), true, nil
}

// runningWith returns a cluster whose replicas have these arguments, and a sidecar that has none.
func runningWith(args []string) runningObjects {
	var list []any
	for _, arg := range args {
		list = append(list, arg)
	}
	containers := []any{map[string]any{"name": "sidecar"}, map[string]any{"name": "raftlookupd", "args": list}}
	return runningObjects{&unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apps/v1",
		"kind":       "StatefulSet",
		"metadata":   map[string]any{"name": "raftlookupd", "namespace": "nsq"},
		"spec":       map[string]any{"template": map[string]any{"spec": map[string]any{"containers": containers}}},
	}}}
}

func TestUpgradeKeepsTheModeOfTheRunningPods(t *testing.T) {
	const podName = "-broadcast-address=$(POD_NAME).raftlookupd-peers.$(POD_NAMESPACE).svc"
	release030 := []string{podName}
	replicas := []string{"-without-quorum=overlay", podName}
	service := []string{"-broadcast-address=raftlookupd.$(POD_NAMESPACE).svc"}
	serving := func(args []string) []string { return append([]string{"-without-quorum=serve"}, args...) }
	const key = "nsqlookupd.nsqdsConnectTo"
	for name, c := range map[string]struct {
		running runningObjects
		values  common.Values
		want    []string
	}{
		"a new installation":       {nil, nil, replicas},
		"from 0.3.0":               {runningWith(release030), nil, serving(release030)},
		"from 0.3.0, reuse-values": {runningWith(release030), set(key, nil), serving(release030)},
		"from an undecided mode":   {runningWith(serving(release030)), nil, serving(release030)},
		"from replicas":            {runningWith(replicas), nil, replicas},
		"from service":             {runningWith(service), nil, serving(service)},
		"from service with serve":  {runningWith(serving(service)), nil, serving(service)},
		"from 0.3.0 to replicas":   {runningWith(release030), set(key, "replicas"), replicas},
		"from replicas to service": {runningWith(replicas), set(key, "service"), serving(service)},
	} {
		files, err := renderOver(c.values, c.running)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var m manifests
		if err := m.addAll("statefulset.yaml", []byte(files["statefulset.yaml"])); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got := slices.DeleteFunc(m.set.Spec.Template.Spec.Containers[0].Args, func(arg string) bool {
			return !strings.HasPrefix(arg, "-without-quorum") && !strings.HasPrefix(arg, "-broadcast-address")
		})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the pods have %q, want %q", name, got, c.want)
		}
		isUndecided := slices.Equal(c.want, serving(release030))
		if notes := files["NOTES.txt"]; strings.Contains(notes, "is unset") != isUndecided {
			t.Errorf("%s: the notes should ask for a choice only if the mode is undecided:\n%s", name, notes)
		}
	}
}

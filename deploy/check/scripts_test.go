package check

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"
)

// mockKubectl reads objects from files named KIND.NAME in its directory. It appends the commands that
// change something to the file changes, and saves the pod or job that it is asked to create. If there
// is a file hung.POD, that pod never terminates, so a wait for its deletion or its claim's times out. If
// there is a file log, the job fails, and that log can be read only until then.
const mockKubectl = `#!/bin/bash
cd "$(dirname "$0")"
[[ $1 == -n ]] && shift 2
for pod in hung.*; do
	if [[ $* == @("wait --for=delete"|"delete pvc")*"${pod#hung.}"* && $* != *--wait=false* ]]; then
		echo "timed out: $*" >&2
		exit 1
	fi
done
case $* in
"scale statefulset raftlookupd --replicas=0")
	echo "$*" >>changes
	rm -f pod.raftlookupd-*
	for pod in hung.*; do
		[[ ! -e $pod ]] || jq '.metadata.deletionTimestamp = "now"' "$pod" >"pod.${pod#hung.}"
	done ;;
get*)
	if [[ ! -e $2.$3 ]]; then
		[[ $* == *--ignore-not-found* ]] || { echo "$2 $3 not found" >&2; exit 1; }
		exit
	fi
	filter=$(sed -E 's/.*jsonpath=\{(.*)\}/\1/; s/\[\?\(@([^)]*)\)\]/[] | select(\1) | /' <<<"$*")
	jq -cj "$filter // empty" "$2.$3" ;;
run*--dry-run=server*) [[ ! -e pod.$2 ]] || { echo "pod $2 already exists" >&2; exit 1; } ;;
run*)
	echo "run $2" >>changes
	for arg; do [[ $arg != --overrides=* ]] || echo "${arg#*=}" >created; done ;;
"create job"*--dry-run=client*) jq .spec.jobTemplate cronjob.raftlookupd-backup ;;
"create -f -") cat >created ;;
"logs job/"*) [[ ! -e log ]] || { cat log; echo >>reads; } ;;
"wait --for=condition=complete"*)
	[[ -e log ]] || exit 0
	timeout 60 sh -c 'until [ "$(cat reads 2>/dev/null | wc -l)" -ge 2 ]; do sleep 0.1; done'
	rm log
	exit 1 ;;
wait* | exec*) ;;
*) echo "$*" >>changes ;;
esac
`

// objects holds the contents of a mock cluster, by KIND.NAME.
type objects map[string]any

// outcome is what a script did to a mock cluster.
type outcome struct {
	output  string
	err     error
	changes []string
	created []byte
}

// run runs a script from examples/kubernetes against the objects.
func (all objects) run(t *testing.T, script string, args ...string) outcome {
	t.Helper()
	needs(t, "jq")
	dir := t.TempDir()
	err := os.WriteFile(dir+"/kubectl", []byte(mockKubectl), 0o700)
	for name, object := range all {
		text, encodeErr := json.Marshal(object)
		err = errors.Join(err, encodeErr, os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(filepath.Join(root, "examples/kubernetes", script), args...)
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
	out, err := cmd.CombinedOutput()
	changes, _ := os.ReadFile(dir + "/changes")
	created, _ := os.ReadFile(dir + "/created")
	lines := strings.FieldsFunc(string(changes), func(r rune) bool { return r == '\n' })
	return outcome{string(out), err, lines, created}
}

func nodeWith(ready corev1.ConditionStatus) corev1.Node {
	return corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
		{Type: corev1.NodeDiskPressure, Status: corev1.ConditionFalse},
		{Type: corev1.NodeReady, Status: ready},
	}}}
}

func podOn(node string) corev1.Pod { return corev1.Pod{Spec: corev1.PodSpec{NodeName: node}} }

// withoutQuorum returns a cluster in which raftlookupd-1 survives, and the other pods can be stopped.
func withoutQuorum(m manifests) objects {
	return objects{
		"statefulset.raftlookupd": m.set,
		"pvc.data-raftlookupd-1":  corev1.PersistentVolumeClaim{},
		"pod.raftlookupd-0":       podOn("a"),
		"pod.raftlookupd-1":       podOn("b"),
		"pod.raftlookupd-2":       podOn(""),
		"node.a":                  nodeWith(corev1.ConditionTrue),
		"node.b":                  nodeWith(corev1.ConditionTrue),
	}
}

func TestRecoveryStopsNothingUnlessItCanFinish(t *testing.T) {
	m, err := manifestsOf(nil)
	if err != nil {
		t.Fatal(err)
	}
	five := m.set.DeepCopy()
	five.Spec.Replicas = ptr.To[int32](5)
	deleted := metav1.ObjectMeta{DeletionTimestamp: ptr.To(metav1.Now())}
	deletedClaim := corev1.PersistentVolumeClaim{ObjectMeta: deleted}
	const force = "delete pod raftlookupd-0 --force"
	for name, c := range map[string]struct {
		key    string
		object any // nil if it does not exist
		want   string
	}{
		"an unreachable node":     {"node.a", nodeWith(corev1.ConditionUnknown), force},
		"a deleted node":          {"node.a", nil, force},
		"a terminating survivor":  {"pod.raftlookupd-1", corev1.Pod{ObjectMeta: deleted}, "is terminating"},
		"the survivor's node":     {"node.b", nodeWith(corev1.ConditionFalse), "the survivor's node b"},
		"no persistence":          {"pvc.data-raftlookupd-1", nil, "data-raftlookupd-1 not found"},
		"a deleted claim":         {"pvc.data-raftlookupd-1", deletedClaim, "is being deleted"},
		"five replicas":           {"statefulset.raftlookupd", five, "has 5"},
		"a pod of an earlier run": {"pod.recover", corev1.Pod{}, "already exists"},
	} {
		cluster := withoutQuorum(m)
		if cluster[c.key] = c.object; c.object == nil {
			delete(cluster, c.key)
		}
		got := cluster.run(t, "recover.sh", "raftlookupd-1", "-yes")
		if got.err == nil || len(got.changes) > 0 || !strings.Contains(got.output, c.want) {
			t.Errorf("%s: %v after %q, want no change and an error with %q:\n%s",
				name, got.err, got.changes, c.want, got.output)
		}
	}
}

func TestRecoveryPreviewChangesNothing(t *testing.T) {
	m, err := manifestsOf(nil)
	if err != nil {
		t.Fatal(err)
	}
	got := withoutQuorum(m).run(t, "recover.sh", "raftlookupd-1")
	const claims = "data-raftlookupd-0 data-raftlookupd-2"
	if got.err != nil || len(got.changes) > 0 || !strings.Contains(got.output, claims) {
		t.Errorf("%v after %q, want no change and the claims to delete:\n%s", got.err, got.changes, got.output)
	}
}

// recoverySteps are the changes that recover raftlookupd-1. The lost claims are marked for deletion
// before any pod starts, so that none can start with its old data.
var recoverySteps = []string{
	"scale statefulset raftlookupd --replicas=0",
	"run recover",
	"delete pvc data-raftlookupd-0 --ignore-not-found --wait=false",
	"delete pvc data-raftlookupd-2 --ignore-not-found --wait=false",
	"scale statefulset raftlookupd --replicas=3",
}

// A pod whose volume hangs stays Terminating on a ready node. An operator, or an earlier run of the
// script, may have deleted it already.
func TestRecoveryDoesNotWaitForALostPod(t *testing.T) {
	m, err := manifestsOf(nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, deleted := range map[string]*metav1.Time{"running": nil, "terminating": ptr.To(metav1.Now())} {
		pod := podOn("a")
		pod.DeletionTimestamp = deleted
		cluster := withoutQuorum(m)
		cluster["pod.raftlookupd-0"], cluster["hung.raftlookupd-0"] = pod, pod
		got := cluster.run(t, "recover.sh", "raftlookupd-1", "-yes")
		if got.err != nil || !slices.Equal(got.changes, recoverySteps) {
			t.Errorf("%s: %v after %q, want %q:\n%s", name, got.err, got.changes, recoverySteps, got.output)
		}
		if !strings.Contains(got.output, "delete pod raftlookupd-0 --force") ||
			strings.Contains(got.output, "raftlookupd-2") {
			t.Errorf("%s: want advice about raftlookupd-0 alone:\n%s", name, got.output)
		}
	}
}

func TestRecoveryDeletesNothingUnlessTheSurvivorStops(t *testing.T) {
	m, err := manifestsOf(nil)
	if err != nil {
		t.Fatal(err)
	}
	cluster := withoutQuorum(m)
	cluster["hung.raftlookupd-1"] = podOn("b")
	got := cluster.run(t, "recover.sh", "raftlookupd-1", "-yes")
	if got.err == nil || !slices.Equal(got.changes, recoverySteps[:1]) ||
		!strings.Contains(got.output, "stay stopped") {
		t.Errorf("%v after %q, want an error after the first step:\n%s", got.err, got.changes, got.output)
	}
}

// The pod that recovers the volume must be able to run wherever the survivor ran.
func TestRecoveryPodResemblesTheSurvivor(t *testing.T) {
	for _, values := range []common.Values{nil, valuesFiles(t)["moved-values"]} {
		m, err := manifestsOf(values)
		if err != nil {
			t.Fatal(err)
		}
		got := withoutQuorum(m).run(t, "recover.sh", "raftlookupd-1", "-yes")
		if got.err != nil || !slices.Equal(got.changes, recoverySteps) {
			t.Fatalf("%v after %q, want %q:\n%s", got.err, got.changes, recoverySteps, got.output)
		}
		var pod corev1.PodTemplateSpec
		if err := errors.Join(yaml.UnmarshalStrict(got.created, &pod), checkRestricted(pod)); err != nil {
			t.Fatalf("%v\n%s", err, got.created)
		}
		settings := func(p corev1.PodSpec) []any {
			return []any{p.SecurityContext, p.ImagePullSecrets, p.ServiceAccountName, p.NodeSelector, p.Tolerations}
		}
		if !reflect.DeepEqual(settings(pod.Spec), settings(m.set.Spec.Template.Spec)) {
			t.Errorf("the pod has other settings than the replicas:\n%s", got.created)
		}
		if pod.Labels["sidecar.istio.io/inject"] != "false" {
			t.Errorf("a sidecar would keep the pod from ending:\n%s", got.created)
		}
	}
}

func TestRestorePassesItsFlags(t *testing.T) {
	m, err := manifestsOf(set("nsqlookupd.backup.enabled", true))
	if err != nil {
		t.Fatal(err)
	}
	for given, want := range map[string]string{
		"restore a.snap":                   "snapshot restore /backups/a.snap",
		"restore a.snap --force":           "snapshot restore /backups/a.snap --force",
		"restore --force a.snap":           "snapshot restore --force /backups/a.snap",
		"restore a.snap --topic billing.*": "snapshot restore /backups/a.snap --topic billing.*",
		"restore --force":                  "",
		"restore":                          "",
		"save":                             "snapshot save --keep=168 /backups",
		"list":                             "/backups",
	} {
		got := objects{"cronjob.raftlookupd-backup": m.backup}.run(t, "backups.sh", strings.Fields(given)...)
		var job batchv1.Job
		var args []string
		if json.Unmarshal(got.created, &job) == nil {
			args = job.Spec.Template.Spec.Containers[0].Args
		}
		if !slices.Equal(args, strings.Fields(want)) || (got.err == nil) != (want != "") {
			t.Errorf("%s: runs %q (%v), want %q:\n%s", given, args, got.err, want, got.output)
		}
	}
}

func TestFailedRestoreShowsTheLogOfADeletedPod(t *testing.T) {
	m, err := manifestsOf(withPolicy(map[string]any{"allowExternal": false}))
	if err != nil {
		t.Fatal(err)
	}
	const log = "the backup is from another cluster"
	got := objects{"cronjob.raftlookupd-backup": m.backup, "log": log}.run(t, "backups.sh", "restore", "a.snap")
	if got.err == nil || !strings.Contains(got.output, log) {
		t.Errorf("%v, want an error and the log:\n%s", got.err, got.output)
	}
}

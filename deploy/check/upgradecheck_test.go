package check

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// upgradeCheck returns the job that runs before an upgrade from one set of values to another, or nil.
// It also returns the manifests of the running release.
func upgradeCheck(t *testing.T, from, to common.Values) (*batchv1.Job, manifests) {
	t.Helper()
	running, err := manifestsOf(from)
	object, convertErr := runtime.DefaultUnstructuredConverter.ToUnstructured(&running.set)
	if err := errors.Join(err, convertErr); err != nil {
		t.Fatal(err)
	}
	statefulSet := &unstructured.Unstructured{Object: object}
	statefulSet.SetNamespace("nsq")
	files, err := renderOver(util.MergeTables(set("nsqlookupd.upgradeCheck.enabled", true), to),
		runningObjects{statefulSet})
	var m manifests
	if text := files["upgradecheck.yaml"]; text != "" {
		err = errors.Join(err, m.addAll("upgradecheck.yaml", []byte(text)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return m.upgradeCheck, running
}

func TestUpgradeCheckSuitsTheRunningPods(t *testing.T) {
	size := func(n int) common.Values { return set("nsqlookupd.replicaCount", n) }
	tls := func() common.Values { return set("nsqlookupd.tls.enabled", true) }
	for name, c := range map[string]struct {
		from, to common.Values
		pods     int
		want     []string // besides the address
	}{
		"no change":     {nil, nil, 3, nil},
		"scaling up":    {size(3), size(5), 3, nil},
		"scaling down":  {size(5), size(4), 4, nil},
		"a single pod":  {size(1), size(3), 0, nil},
		"enabling TLS":  {nil, tls(), 3, nil},
		"disabling TLS": {tls(), nil, 3, []string{"LOOKUPCTL_CACERT", "raftlookupd-tls"}},
		"one name":      {set("nsqlookupd.nsqdsConnectTo", "service"), nil, 3, []string{"--single"}},
		"a token": {nil, set("nsqlookupd.upgradeCheck.tokenSecret", "reader"), 3,
			[]string{"LOOKUPCTL_TOKEN_FILE", "reader"}},
	} {
		job, running := upgradeCheck(t, c.from, c.to)
		if job == nil {
			if c.pods > 0 {
				t.Errorf("%s: there is no check", name)
			}
			continue
		}
		pod := job.Spec.Template
		got := slices.Clone(pod.Spec.Containers[0].Args[2:])
		got = got[:len(got)-1]
		for _, v := range pod.Spec.Containers[0].Env[1:] {
			got = append(got, v.Name)
		}
		for _, v := range pod.Spec.Volumes {
			got = append(got, v.Secret.SecretName)
		}
		if len(pod.Spec.Containers) != c.pods || !slices.Equal(got, c.want) {
			t.Errorf("%s: checks %d pods with %q, want %d with %q", name, len(pod.Spec.Containers), got, c.pods, c.want)
		}
		selected := slices.ContainsFunc(running.services, func(s *corev1.Service) bool {
			return labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(pod.Labels))
		})
		if err := errors.Join(checkRestricted(pod), unless(!selected, "a Service leads to the check's pod"),
			unless(job.Annotations["helm.sh/hook"] == "pre-upgrade", "the job is not a hook")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A rollout may start with the last pod, even if the first one is down.
func TestUpgradeCheckFailsWhileAPodIsDown(t *testing.T) {
	job, m := upgradeCheck(t, nil, nil)
	gossip := addresses(t, 3)
	var pods []*replica
	for i := range gossip {
		args, env := m.commandLine(i)
		pods = append(pods, start(t, raftlookupd, args, env, slices.Concat(gossip[i:], gossip[:i])...))
	}
	failing := func(want ...string) func() error {
		return func() error {
			var got []string
			for _, c := range job.Spec.Template.Spec.Containers {
				cmd := exec.Command(lookupctl, append(slices.Clone(c.Args), "--wait=0")...)
				cmd.Env = append(subprocess.Environ(), c.Env[0].Name+"="+pods[1].http)
				if out, err := cmd.CombinedOutput(); strings.Contains(string(out), "not safe to stop") {
					got = append(got, c.Name)
				} else if err != nil {
					return fmt.Errorf("%s: %w: %s", c.Name, err, out)
				}
			}
			return unless(slices.Equal(got, want), "the containers %q fail, want %q", got, want)
		}
	}
	eventually.True(t, eventually.Soon, "the check passes", failing())
	pods[0].Kill()
	eventually.True(t, eventually.Soon, "the check fails", failing("pod-1", "pod-2"))
}

// blindCheck returns the pod of the check as Argo CD renders it, without a view of the running pods.
func blindCheck(t *testing.T, settings string) corev1.PodSpec {
	t.Helper()
	values, err := common.ReadValues([]byte("nsqlookupd: {" + settings + "}"))
	if err != nil {
		t.Fatal(err)
	}
	m, err := manifestsOf(util.MergeTables(set("nsqlookupd.upgradeCheck.enabled", true), values))
	if err != nil || m.upgradeCheck == nil {
		t.Fatalf("{%s}: there is no check: %v", settings, err)
	}
	return m.upgradeCheck.Spec.Template.Spec
}

func TestBlindUpgradeCheckAsksForNoNewPod(t *testing.T) {
	for settings, want := range map[string]int{
		"replicaCount: 5":                     3,
		"replicaCount: 5, bootstrapExpect: 3": 3,
		"replicaCount: 7, bootstrapExpect: 5": 5,
		"replicaCount: 4, bootstrapExpect: 5": 4,
		"replicaCount: 3, bootstrapExpect: 1": 3,
	} {
		if got := len(blindCheck(t, settings).Containers); got != want {
			t.Errorf("{%s}: checks %d pods, want %d", settings, got, want)
		}
	}
}

// The sync that enables TLS finds replicas without TLS and no Secret, and later ones find both.
func TestBlindUpgradeCheckReachesReplicasWithAndWithoutTLS(t *testing.T) {
	t.Parallel()
	certs := t.TempDir()
	runLookupctl(t, nil, "tls", "init", "r1", "--dir", certs)
	ca, err := os.ReadFile(certs + "/ca.pem")
	if err != nil {
		t.Fatal(err)
	}
	plain := start(t, raftlookupd, nil, nil)
	secure := start(t, raftlookupd,
		[]string{"-tls-cert=" + certs + "/r1.pem", "-tls-key=" + certs + "/r1-key.pem", "-tls-required=true"}, nil)
	plain.awaitResponse(t, "/readyz")
	secure.awaitResponse(t, "/readyz")

	const token = ", upgradeCheck: {tokenSecret: reader}"
	for _, c := range []struct {
		settings string
		running  *replica
		reaches  bool
	}{
		{"tls: {enabled: true}", plain, true},
		{"tls: {enabled: true}", secure, true},
		{"tls: {enabled: true, required: false}" + token, plain, true},
		{"tls: {enabled: true}" + token, secure, true},
		{"tls: {enabled: true}" + token, plain, false}, // The token must not travel in plain text.
	} {
		existing := secrets{"reader": {"token": "secret"}}
		if c.running == secure {
			existing["raftlookupd-tls"] = map[string]string{"ca.crt": string(ca)}
		}
		pod := blindCheck(t, c.settings)
		for _, v := range pod.Volumes {
			if existing[v.Secret.SecretName] == nil && !ptr.Deref(v.Secret.Optional, false) {
				t.Errorf("{%s}: the pod waits for the Secret %s", c.settings, v.Secret.SecretName)
			}
		}
		relocate := mountVolumes(t, pod, existing)
		cmd := exec.Command(lookupctl, "members")
		cmd.Env = subprocess.Environ()
		for _, v := range pod.Containers[0].Env {
			value := strings.ReplaceAll(v.Value, "raftlookupd:4161", c.running.http)
			cmd.Env = append(cmd.Env, v.Name+"="+relocate(value))
		}
		if out, err := cmd.CombinedOutput(); (err == nil) != c.reaches {
			t.Errorf("{%s}, running with TLS %t: %v, want success %t\n%s",
				c.settings, c.running == secure, err, c.reaches, out)
		}
	}
}

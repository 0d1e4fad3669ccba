package check

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// checkBackup checks the CronJob, if there is one, against the other manifests.
func (m manifests) checkBackup() error {
	if m.backup == nil {
		return nil
	}
	pod := m.backup.Spec.JobTemplate.Spec.Template
	err := checkRestricted(pod)
	for _, s := range m.services {
		selected := labels.SelectorFromSet(s.Spec.Selector).Matches(labels.Set(pod.Labels))
		err = errors.Join(err, unless(!selected, "Service %s leads to the backup pod", s.Name))
	}
	if m.claim != nil {
		mounted := slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
			return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == m.claim.Name
		})
		err = errors.Join(err, unless(mounted, "the backup pod does not use the claim %s", m.claim.Name))
	}
	return err
}

func runLookupctl(t *testing.T, env []string, args ...string) string {
	t.Helper()
	cmd := exec.Command(lookupctl, args...)
	cmd.Env = append(subprocess.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("lookupctl %q: %v\n%s", args, err, out)
	}
	return string(out)
}

// checkBackupCommand runs a backup command on a directory that already holds a week of hourly
// backups. The oldest must be deleted, and the new one must restore a deleted topic.
func checkBackupCommand(t *testing.T, dir string, env, args []string) {
	t.Helper()
	const week = 168
	var old []string
	for hour := range week {
		taken := time.Date(2020, 1, 1, hour, 0, 0, 0, time.UTC)
		old = append(old, filepath.Join(dir, taken.Format("registry-20060102T150405Z.snap")))
		if err := os.WriteFile(old[hour], nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	runLookupctl(t, env, "topic", "create", "orders")
	runLookupctl(t, env, args...)
	kept, err := filepath.Glob(dir + "/*")
	if err != nil || len(kept) != week || !slices.Equal(kept[:week-1], old[1:]) {
		t.Fatalf("want the new backup and the %d before it, got %q: %v", week-1, kept, err)
	}
	runLookupctl(t, env, "topic", "delete", "orders")
	runLookupctl(t, env, "snapshot", "restore", kept[week-1])
	if topics := runLookupctl(t, env, "topics"); topics != "orders\n" {
		t.Errorf("topics after the restore: %q", topics)
	}
}

func TestBackupServiceCommand(t *testing.T) {
	t.Parallel()
	u, err := parseUnit(deploy + "/systemd/raftlookupd-backup.service")
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, raftlookupd, theUnit(t).args(), nil)
	r.awaitResponse(t, "/readyz")

	dir := t.TempDir()
	replacements := []string{"/var/lib/" + u["StateDirectory"][0], dir}
	for _, setting := range u["Environment"] {
		name, value, _ := strings.Cut(setting, "=")
		replacements = append(replacements, "${"+name+"}", value)
	}
	var args []string
	for _, arg := range u.args() {
		args = append(args, strings.NewReplacer(replacements...).Replace(arg))
	}
	checkBackupCommand(t, dir, []string{"LOOKUPCTL_ADDR=" + r.http}, args)
}

func TestSystemdUnderstandsTheTimers(t *testing.T) {
	t.Parallel()
	needs(t, "systemd-analyze")
	dir := t.TempDir()
	args := []string{"verify"}
	for _, name := range []string{
		"raftlookupd-backup.service",
		"raftlookupd-backup.timer",
		"raftlookupd-enroll.service",
		"raftlookupd-enroll.timer",
	} {
		text, err := os.ReadFile(deploy + "/systemd/" + name)
		text = bytes.ReplaceAll(text, []byte("/usr/local/bin/lookupctl"), []byte(lookupctl))
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o600)); err != nil {
			t.Fatal(err)
		}
		args = append(args, filepath.Join(dir, name))
	}
	// systemd-analyze reports unknown keys, but exits with 0.
	out, err := exec.Command("systemd-analyze", args...).CombinedOutput()
	if err != nil || bytes.Contains(out, []byte("raftlookupd")) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}

// secrets holds the contents of Kubernetes Secrets, by name and key.
type secrets map[string]map[string]string

// mountVolumes creates the volumes of a pod's container below a temporary directory. It returns a
// function that redirects the absolute path in an argument or variable to that directory.
func mountVolumes(t *testing.T, pod corev1.PodSpec, all secrets) (relocate func(string) string) {
	t.Helper()
	base := t.TempDir()
	for _, mount := range pod.Containers[0].VolumeMounts {
		i := slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })
		if i < 0 {
			t.Fatalf("the pod has no volume %s", mount.Name)
		}
		err := os.Mkdir(base+mount.MountPath, 0o700)
		if source := pod.Volumes[i].Secret; source != nil {
			for key, content := range all[source.SecretName] {
				projected := slices.ContainsFunc(source.Items, func(item corev1.KeyToPath) bool {
					return item.Key == key
				})
				if projected || len(source.Items) == 0 {
					err = errors.Join(err, os.WriteFile(path.Join(base, mount.MountPath, key), []byte(content), 0o600))
				}
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return func(s string) string {
		if strings.HasPrefix(s, "/") {
			return base + s
		}
		return strings.Replace(s, "=/", "="+base+"/", 1)
	}
}

// TestBackupJobCommand runs the CronJob's container against a replica, each with the volumes and
// the environment of its manifest.
func TestBackupJobCommand(t *testing.T) {
	t.Parallel()
	certs := t.TempDir()
	runLookupctl(t, nil, "tls", "init", "r1", "--client", "admin", "--dir", certs)
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	keyPair := func(name string) map[string]string {
		return map[string]string{
			"ca.crt":  read(certs + "/ca.pem"),
			"tls.crt": read(certs + "/" + name + ".pem"),
			"tls.key": read(certs + "/" + name + "-key.pem"),
		}
	}
	token, rest, _ := strings.Cut(runLookupctl(t, nil, "token", "create", "backup", "--may", "read,write,admin"), "\n")
	entry := rest[strings.Index(rest, "[[entry]]"):]
	all := secrets{
		"raftlookupd-tls":   keyPair("r1"),
		"raftlookupd-admin": keyPair("admin"),
		"raftlookupd-auth":  {"auth.toml": read(deploy + "/secure/auth.toml")},
		"token-auth":        {"auth.toml": entry},
		"backup-token":      {"token": token},
	}
	secured, err := securedValues()
	if err != nil {
		t.Fatal(err)
	}
	for name, values := range map[string]common.Values{
		"plain":       {},
		"certificate": secured,
		"token": util.CoalesceTables(
			set("nsqlookupd", map[string]any{
				"auth":          map[string]any{"existingSecret": "token-auth"},
				"networkPolicy": map[string]any{"enforced": true},
			}),
			set("nsqlookupd.backup.tokenSecret", "backup-token")),
		// `helm upgrade --reuse-values` from a chart that lacks the defaults.
		"reused values": set("nsqlookupd.backup", map[string]any{"keep": nil, "schedule": nil, "persistence": nil}),
	} {
		t.Run(name, func(t *testing.T) {
			values = util.MergeTables(values, set("nsqlookupd.backup.enabled", true))
			values = util.MergeTables(values, set("nsqlookupd.replicaCount", 1))
			values = util.MergeTables(values, set("nsqlookupd.persistence.enabled", false))
			m, err := manifestsOf(values)
			if err := errors.Join(err, m.checkBackup()); err != nil {
				t.Fatal(err)
			}
			relocate := mountVolumes(t, m.set.Spec.Template.Spec, all)
			args, env := m.commandLine(0)
			for i := range env {
				env[i] = relocate(env[i])
			}
			r := start(t, raftlookupd, args, env)
			r.awaitResponse(t, "/readyz")

			pod := m.backup.Spec.JobTemplate.Spec.Template.Spec
			relocate = mountVolumes(t, pod, all)
			var jobArgs, jobEnv []string
			for _, arg := range pod.Containers[0].Args {
				jobArgs = append(jobArgs, relocate(arg))
			}
			for _, v := range pod.Containers[0].Env {
				if v.Value == m.set.Name+":4161" {
					v.Value = r.http
				}
				jobEnv = append(jobEnv, relocate(fmt.Sprint(v.Name, "=", v.Value)))
			}
			checkBackupCommand(t, relocate("/backups"), jobEnv, jobArgs)
		})
	}
}

package check

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// execKubectl stands in for `kubectl -n NAMESPACE exec POD -- /lookupctl ARGS`.
const execKubectl = `#!/bin/bash
exec "$PROGRAM" --addr="$REPLICA" "${@:7}"
`

// cluster.sh needs a Kubernetes cluster, but its functions that read lookupctl's output need only
// replicas. They ask pod 0, which may be the leader or a follower.
func TestClusterScriptReadsAnyReplica(t *testing.T) {
	t.Parallel()
	needs(t, "jq")
	m, err := readManifests(deploy + "/kubernetes")
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile("cluster.sh")
	functions, _, found := strings.Cut(string(script), `echo "== install"`)
	if !found {
		t.Fatalf("the first step of cluster.sh is missing: %v", err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/kubectl", []byte(execKubectl), 0o700); err != nil {
		t.Fatal(err)
	}
	pods := startPods(t, m)
	eventually.True(t, eventually.Soon, "all replicas name one pod as the leader", func() error {
		var leaders []string
		for _, pod := range pods {
			cmd := exec.Command("bash", "-c", functions+"voters 3 && leader")
			cmd.Env = append(subprocess.Environ(),
				"PATH="+dir+":"+os.Getenv("PATH"), "PROGRAM="+lookupctl, "REPLICA="+pod.http)
			out, err := cmd.Output()
			if err != nil {
				return err
			}
			leaders = append(leaders, strings.TrimSpace(string(out)))
		}
		return unless(len(slices.Compact(slices.Clone(leaders))) == 1 && strings.HasPrefix(leaders[0], m.set.Name),
			"they name %q", leaders)
	})
}

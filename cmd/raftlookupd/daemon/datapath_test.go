package daemon

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// Without -data-path, the first replica in a working directory keeps its data there. A second one
// also starts, but uses a temporary directory and reports that as a finding.
func TestNoDataPath(t *testing.T) {
	t.Chdir(t.TempDir())
	temporary := t.TempDir()
	trees.AddBystanders(t, temporary, "raftlookupd-other/raft.db", ".raftlookupd-other")
	t.Setenv("TMPDIR", temporary)
	t.Setenv("TMP", temporary) // Windows uses this variable.
	t.Setenv(datapath.Variable, "")
	without := func(name string) config.Config {
		c := testConfig(t, name)
		c.DataPath = config.Default("").DataPath
		return c
	}
	first := start(t, without("r1"))
	if found := first.findings(); len(found) > 0 {
		t.Errorf("findings %v", found)
	}
	second := start(t, without("r2"))
	if found := second.findings(); len(found) != 1 || found[0].Kind != diag.TempDataPath ||
		found[0].Where[0] != "r2" {
		t.Errorf("findings %v", found)
	}
	if left := temporaryDirs(t); left != 1 {
		t.Errorf("got %d temporary directories, want 1", left)
	}
	second.stopped()
	if left := temporaryDirs(t); left != 0 {
		t.Errorf("%d temporary directories remain after shutdown", left)
	}
	together := without("r3")
	together.Join = []string{"127.0.0.1:1"}
	if err := run(t, together); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("with -join: got %v, want a data path in use", err)
	}
	first.stopped()
	if _, err := os.Stat(filepath.Join("raftlookupd.data", "replica.json")); err != nil {
		t.Error(err)
	}
}

// systemd lists a service's state directories in a variable. The first one replaces the default, but not -data-path.
func TestStateDirectory(t *testing.T) {
	working, state, second := t.TempDir(), t.TempDir(), t.TempDir()
	t.Chdir(working)
	t.Setenv(datapath.Variable, state+string(filepath.ListSeparator)+second)
	c := testConfig(t, "r1")
	trees.Unchanged(t, state, "with -data-path", func() { start(t, c).stopped() })

	c.DataPath = config.Default("").DataPath
	start(t, c).stopped()
	for dir, want := range map[string]bool{state: true, second: false, filepath.Join(working, c.DataPath): false} {
		if _, err := os.Stat(filepath.Join(dir, "replica.json")); (err == nil) != want {
			t.Errorf("%s must hold the data: %t, but the error is %v", dir, want, err)
		}
	}
}

func temporaryDirs(t *testing.T) int {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(os.TempDir(), "raftlookupd-[0-9]*"))
	if err != nil {
		t.Fatal(err)
	}
	return len(all)
}

// findings returns the replica's findings about its data path and ports. It ignores the others,
// because a busy machine may report a slow disk.
func (r *running) findings() (found []api.Finding) {
	r.t.Helper()
	_, body := r.get("/cluster/status")
	var s api.Status
	if err := json.Unmarshal([]byte(body), &s); err != nil {
		r.t.Fatal(errors.Join(err, errors.New(body)))
	}
	for _, f := range s.Findings {
		if f.Kind == diag.TempDataPath || f.Kind == diag.ClosedPorts {
			found = append(found, f)
		}
	}
	return found
}

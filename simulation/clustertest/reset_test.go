package clustertest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// nsqd and raftlookupd both use /data in their images, so one directory may hold the files of both.
func TestResetCommandMovesOnlyTheReplicasFiles(t *testing.T) {
	if os.PathSeparator != '/' {
		t.Skip("the command needs a POSIX shell")
	}
	simulate(t, func(w *world) {
		r := w.startOne()
		w.awaitVoter(w.startJoining("r2"), r)
		w.stop(r)
		others := []string{"nsqd.dat", "orders.diskqueue.000000.dat", "settings.json"}
		for _, file := range append([]string{"backup.json"}, others...) {
			w.write(filepath.Join(r.DataPath(), file), "")
		}
		// The replica has no keys.json here, and the command must not depend on it.
		w.Must(os.RemoveAll(filepath.Join(r.DataPath(), keysFile)))
		command := strings.Trim(diag.ResetCommand(r.DataPath()), "`")
		const stubs = `systemctl() { :; }; sudo() { eval "$3"; }; `
		if out, err := exec.Command("sh", "-c", stubs+command).CombinedOutput(); err != nil {
			w.Fatalf("%s: %v: %s", command, err, out)
		}
		entries, err := os.ReadDir(r.DataPath())
		w.Must(err)
		var left []string
		for _, e := range entries[1:] { // The first is the hidden directory.
			left = append(left, e.Name())
		}
		if !slices.Equal(left, others) {
			w.Errorf("the data path still holds %q, want %q", left, others)
		}
	})
}

package clustertest

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// Like a mount of a single file, a path in /proc keeps leading to the same inode.
func TestStaleMountIsCuredByARestart(t *testing.T) {
	simulate(t, func(w *world) {
		onHost := filepath.Join(w.TempDir(), "auth.toml")
		install := func() {
			w.write(onHost+".new", "[[entry]]\nname = 'anonymous'\nmay = ['read', 'write', 'admin']\n")
			w.Must(os.Rename(onHost+".new", onHost))
		}
		mount := func() (flag string) {
			f, err := os.Open(onHost)
			w.Must(err)
			w.T.Cleanup(func() { _ = f.Close() })
			return fmt.Sprint("-auth-file=/proc/self/fd/", f.Fd())
		}
		install()
		c := w.AddCluster("r", 3, "-auth-file="+onHost, "-cluster-tls=off")
		c[0].Flags = append(c[0].Flags, mount())
		w.form(c)
		w.create(c[0], "jobs/audit")
		w.checkNoWarning(6*time.Second, c...)

		install()
		w.awaitWarning(10*time.Second, c[1], diag.StaleMount, "r1")
		for _, write := range []string{"/topic/delete?topic=jobs", "/cluster/leave"} {
			w.checkError(c[0].Post(write), "FORBIDDEN", "allows only reads")
		}
		w.checkChannels(c[0], "audit")
		if out, err := c[0].Lookupctl("can-restart", "r1"); err != nil {
			w.Errorf("can-restart forbids the cure: %v: %s", err, out)
		}
		w.restart(c[0], mount())
		w.awaitNoWarning(c[1])
		w.Must(c[0].Post("/topic/delete?topic=jobs"))
	})
}

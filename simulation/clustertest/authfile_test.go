package clustertest

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestRejectedAuthFileAllowsOnlyReads(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"invalid": func(path string) error { return os.WriteFile(path, []byte("[[entry]]\nhunter2 = 1\n"), 0o600) },
		"deleted": os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.AddCluster("r", 3, w.requireToken("operator"), "-cluster-firewalled")
				own := w.requireToken("operator")
				c[0].Flags = append(c[0].Flags, own)
				for _, r := range c {
					r.Token = "operator"
				}
				w.form(c)
				w.create(c[0], "jobs/audit")
				path := strings.TrimPrefix(own, "-auth-file=")
				valid, err := os.ReadFile(path)
				w.Must(err)

				w.Must(damage(path))
				report := w.awaitReport(c[1], diag.FileRejected, "r1 refuses writes", diag.RestartBlocked)
				if strings.Contains(report, "hunter2") {
					w.Errorf("the status quotes the file: %s", report)
				}
				for _, write := range []string{"/topic/delete?topic=jobs", "/cluster/leave"} {
					w.checkError(c[0].Post(write), "FORBIDDEN", "allows only reads", "correct the file")
				}
				c[0].Token = "added by that edit"
				w.checkError(c[0].Post("/topic/delete?topic=jobs"), "FORBIDDEN", "correct the file")
				c[0].Token = "operator"
				_, err = c[0].Get("/cluster/snapshot")
				w.checkError(err, "FORBIDDEN", "correct the file")
				if _, err := c[0].Lookupctl("can-restart", "r1"); err == nil {
					w.Errorf("can-restart approves a restart with that file")
				}
				w.checkChannels(c[0], "audit")
				w.create(c[1], "other")

				w.write(path, string(valid))
				time.Sleep(6 * time.Second)
				w.Must(c[0].Post("/topic/delete?topic=jobs"))
				w.awaitNoWarning(c[1])
			})
		})
	}
}

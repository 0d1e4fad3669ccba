package compat

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestHistory checks that `lookupctl history` on every replica shows who deleted a topic and when
// an nsqd disconnected, and that the history survives a restart.
func TestHistory(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	c := harness.NewCluster(t, 3)
	harness.Eventually(t, harness.ClusterTimeout, func() error { return c.HasFormat(harness.NewestFormat) })
	n := harness.StartNsqdFor(t, c.TCPAddresses()[1])
	admin := harness.StartNsqadmin(t, c.Replicas[0].Lookupd, c.Replicas[1].Lookupd, c.Replicas[2].Lookupd)
	if err := n.Publish("orders", "a message"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("orders", n.TCP) })
	})
	if err := admin.Do(http.MethodDelete, "/api/topics/orders", "", nil); err != nil {
		t.Fatal(err)
	}
	n.Stop(t, syscall.SIGTERM)
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return errors.Join(l.HasNoTopic("orders"), l.HasNodes()) })
	})

	const at = `\S+ \S+  `
	// The command that undoes a deletion has the address of the replica that was asked.
	history := func(r *harness.Replica, args string) string {
		return strings.ReplaceAll(r.Lookupctl(t, strings.Fields("history "+args)...), r.HTTP, "REPLICA")
	}
	first := history(c.Replicas[0], "")
	for _, r := range c.Replicas {
		for args, want := range map[string]string{
			"orders": `^` + at + `topic orders created by nsqd ` + n.TCP + ` via r2\n` +
				at + `topic orders deleted by 127\.0\.0\.1 via r\d; ` +
				`to undo: lookupctl --addr http://REPLICA topic undelete orders --index \d+\n$`,
			"--producer " + n.TCP: `^` + at + `nsqd ` + n.TCP + ` connected to r2 from 127\.0\.0\.1:\d+\n(.*\n)*` +
				at + `nsqd ` + n.TCP + ` disconnected from r2; no longer listed\n$`,
			"": "^" + regexp.QuoteMeta(first) + "$",
		} {
			if got := history(r, args); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("%s: history %s\n%s, want\n%s", r.Name, args, got, want)
			}
		}
	}
	r3 := c.Replicas[2]
	r3.Stop(t, syscall.SIGTERM)
	r3.Start(t)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		if got := history(r3, ""); !strings.HasPrefix(got, first) {
			return fmt.Errorf("after its restart r3 has the history\n%s, r1 had\n%s", got, first)
		}
		return nil
	})
}

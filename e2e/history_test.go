package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// TestHistory asks each replica which client deleted a topic, and when an nsqd disconnected. It asks again after a
// restart of the replica.
func TestHistory(t *testing.T) {
	t.Parallel()
	oursOnly(t)
	c := newCluster(t, 3)
	eventually(t, clusterPatience, func() error { return c.hasFormat(newestFormat) })
	n := startNsqdFor(t, c.tcp()[1])
	admin := startNsqadmin(t, c.replicas[0].lookupd, c.replicas[1].lookupd, c.replicas[2].lookupd)
	if err := n.publish("orders", "a message"); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasProducers("orders", n.tcp) })
	})
	if err := admin.do(http.MethodDelete, "/api/topics/orders", "", nil); err != nil {
		t.Fatal(err)
	}
	n.stop(t, syscall.SIGTERM)
	eventually(t, patience, func() error {
		return c.everywhere(func(l *lookupd) error { return errors.Join(l.hasNoTopic("orders"), l.hasNodes()) })
	})

	const at = `\S+ \S+  `
	first := c.replicas[0].lookupctl(t, "history")
	for _, r := range c.replicas {
		for args, want := range map[string]string{
			"orders": `^` + at + `topic orders created by nsqd ` + n.tcp + ` through r2\n` +
				at + `topic orders deleted by 127\.0\.0\.1 through r\d\n$`,
			"--producer " + n.tcp: `^` + at + `nsqd ` + n.tcp + ` connected to r2 from 127\.0\.0\.1:\d+\n(.*\n)*` +
				at + `nsqd ` + n.tcp + ` disconnected from r2; it is not listed any more\n$`,
			"": "^" + regexp.QuoteMeta(first) + "$",
		} {
			if got := r.lookupctl(t,
				append([]string{"history"}, strings.Fields(args)...)...); !regexp.MustCompile(want).MatchString(got) {
				t.Errorf("%s: history %s\n%s, want\n%s", r.name, args, got, want)
			}
		}
	}
	r3 := c.replicas[2]
	r3.stop(t, syscall.SIGTERM)
	r3.start(t)
	eventually(t, clusterPatience, func() error {
		if got := r3.lookupctl(t, "history"); !strings.HasPrefix(got, first) {
			return fmt.Errorf("after its restart r3 has the history\n%s, r1 had\n%s", got, first)
		}
		return nil
	})
}

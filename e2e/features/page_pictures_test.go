package features

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/browser"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// TestStatusPagePictures takes the screenshots of the status page in docs/images. It runs only with
// E2E_UPDATE=1, because other tests cover the page itself.
func TestStatusPagePictures(t *testing.T) {
	if os.Getenv(harness.UpdateEnv) != "1" {
		t.Skipf("set %s=1 to take the screenshots", harness.UpdateEnv)
	}
	const pictures = "../../docs/images/status-page"
	c := namedCluster(t)
	for i, r := range c.Replicas {
		useAddress(r, &r.TCP, fmt.Sprintf("127.0.0.1:%d", 4160+10*i))
		useAddress(r, &r.HTTP, fmt.Sprintf("127.0.0.1:%d", 4161+10*i))
	}
	form(t, c)
	for i, topics := range []string{"clicks searches", "orders payments refunds", "invoices shipments",
		"signups logins emails"} {
		var registrations []string
		for topic := range strings.FieldsSeq(topics) {
			registrations = append(registrations, topic+" archive", topic+" "+strings.TrimSuffix(topic, "s")+"-worker")
		}
		for _, r := range c.Replicas {
			harness.MustConnect(t, r.Lookupd, fmt.Sprintf("queue%d", i+1), registrations...)
		}
	}
	page := "http://" + c.Replicas[0].HTTP + "/"
	desk := browser.Open(t, page, 1060, 800)
	desk.Shows("#summary", "All is well", "The leader is")
	desk.Shows("#members", "up to date")
	desk.Shows("#topics", "clicks", "signups")
	desk.Picture(pictures + ".png")

	c.Replicas[2].Stop(t, syscall.SIGKILL)
	desk.Shows("#summary", "lookup3 is down", "The leader is")
	desk.Shows("#findings", "remove lookup3")
	desk.Picture(pictures + "-down.png")
	phone := browser.Open(t, page, 390, 800)
	phone.Dark()
	phone.Shows("#summary", "lookup3 is down")
	phone.Picture(pictures + "-phone.png")
}

// namedCluster prepares three replicas with the names that the documentation uses.
func namedCluster(t *testing.T) *harness.Cluster {
	t.Helper()
	c := &harness.Cluster{}
	for i := range 3 {
		c.Replicas = append(c.Replicas, harness.NewReplica(t, fmt.Sprintf("lookup%d", i+1)))
	}
	return c
}

// form starts the replicas and waits until they have elected a leader.
func form(t *testing.T, c *harness.Cluster, args ...string) {
	t.Helper()
	c.JoinAll(append([]string{"-bootstrap-expect", strconv.Itoa(len(c.Replicas))}, args...))
	for _, r := range c.Replicas {
		r.Launch(t)
	}
	c.WaitForLeader(t)
}

// useAddress changes one listen address of a replica that has not been started.
func useAddress(r *harness.Replica, old *string, address string) {
	r.Args[slices.Index(r.Args, *old)] = address
	*old = address
}

package e2e

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/browser"
)

// TestStatusPagePictures takes the pictures of docs/operations.md, from a cluster on the ports of that page. It runs
// only with E2E_UPDATE=1, because other tests cover the page.
func TestStatusPagePictures(t *testing.T) {
	if os.Getenv(updateWalk) != "1" {
		t.Skipf("%s=1 takes the pictures", updateWalk)
	}
	const pictures = "../docs/images/status-page"
	c := lookups(t)
	for i, r := range c.replicas {
		r.useAddress(&r.tcp, fmt.Sprintf("127.0.0.1:%d", 4160+10*i))
		r.useAddress(&r.http, fmt.Sprintf("127.0.0.1:%d", 4161+10*i))
	}
	c.form(t)
	for i, topics := range []string{"clicks searches", "orders payments refunds", "invoices shipments",
		"signups logins emails"} {
		var registrations []string
		for topic := range strings.FieldsSeq(topics) {
			registrations = append(registrations, topic+" archive", topic+" "+strings.TrimSuffix(topic, "s")+"-worker")
		}
		for _, r := range c.replicas {
			mustConnect(t, r.lookupd, fmt.Sprintf("queue%d", i+1), registrations...)
		}
	}
	page := "http://" + c.replicas[0].http + "/"
	desk := browser.Open(t, page, 1060, 800)
	desk.Shows("#summary", "All is well", "leads")
	desk.Shows("#members", "up to date")
	desk.Shows("#topics", "clicks", "signups")
	desk.Picture(pictures + ".png")

	c.replicas[2].stop(t, syscall.SIGKILL)
	desk.Shows("#summary", "It works, but lookup3 is down", "leads")
	desk.Shows("#findings", "remove lookup3")
	desk.Picture(pictures + "-down.png")
	phone := browser.Open(t, page, 390, 800)
	phone.Dark()
	phone.Shows("#summary", "It works, but lookup3 is down")
	phone.Picture(pictures + "-phone.png")
}

// lookups prepares three replicas with the names that the documents use.
func lookups(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{}
	for i := range 3 {
		c.replicas = append(c.replicas, newReplica(t, fmt.Sprintf("lookup%d", i+1)))
	}
	return c
}

// form starts the replicas, and returns when they are a cluster.
func (c *cluster) form(t *testing.T, args ...string) {
	t.Helper()
	c.joinAll(append([]string{"-bootstrap-expect", strconv.Itoa(len(c.replicas))}, args...))
	for _, r := range c.replicas {
		r.launch(t)
	}
	c.settle(t)
}

// useAddress makes a replica that has not started listen on another address.
func (r *replica) useAddress(old *string, address string) {
	r.args[slices.Index(r.args, *old)] = address
	*old = address
}

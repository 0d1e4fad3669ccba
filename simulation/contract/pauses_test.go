package contract

import (
	"fmt"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// pauses records, lists and removes a pause, and then records as many as the registry can hold.
func pauses(c client) {
	r := c.startWithNsqd(1, "-create-missing-channels=false")[0] // The replica would remove the records.
	const record = "POST /topic/record-pause?topic=orders"
	c.expect(r, record+"&id=a*b&node=web1:4151", "INVALID_ARG_ID")
	c.expect(r, record+"&id=a", "MISSING_ARG_NODE")
	c.expect(r, record+"&id=a&node=none:1", "NODE_NOT_FOUND")
	c.expectOf(r, withHeader("POST /channel/create?topic=orders&channel=copied", api.CopyHeader, "true"), "200")
	c.expectOf(r, withHeader("POST /channel/create?topic=orders&channel=copied", api.DeclareHeader, "true"), "200")
	c.expect(r, "GET /cluster/channels?topic=orders", "200")
	c.expect(r, "GET /cluster/missing-channels", "200")
	c.expect(r, "GET /queues?topic=orders", "200")
	c.expect(r, "GET /queues?topic=a*b", "INVALID_ARG_TOPIC")

	c.expect(r, record+"&id=a&node=web1:4151&partial=true", "200")
	time.Sleep(nsqdapi.PauseLease + time.Second)
	if body := c.expect(r, "GET /cluster/pauses?topic=orders", "200").Body; !strings.Contains(string(body), "archive") {
		c.Errorf("the pause is not listed with its channels: %s", body)
	}
	c.expect(r, record+"&id=a&undo=true", "200")

	for id := range fsm.MaxPauses {
		c.expect(r, fmt.Sprint(record, "&node=web1:4151&id=", id), "200")
	}
	c.expect(r, record+"&id=a&node=web1:4151", "PAUSE_REFUSED")
}

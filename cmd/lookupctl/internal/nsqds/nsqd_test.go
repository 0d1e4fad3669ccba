package nsqds

import (
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
)

// nsqlookupd lists an nsqd once for each connection.
func TestConnectionsOfOneNsqdAreMerged(t *testing.T) {
	with := func(topic string) client.Node { return client.Node{Topics: []client.NodeTopic{{Name: topic}}} }
	all := fromNodes([]client.Node{with("a"), with("b")})
	if len(all) != 1 || all[0].hasTwin || len(WithTopic(WithTopic(all, "a"), "b")) != 1 {
		t.Errorf("%+v", all)
	}
}

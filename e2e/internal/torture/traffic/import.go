package traffic

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// importedChannels is the number of channels per topic that an import creates. It is less than
// history.ChannelsOfTopic, so that a topic can also have channels that the import does not touch.
const importedChannels = 2

// Import creates the current topics on the given nsqlookupd, and imports them with lookupctl. The
// import is recorded as one create per name, even for names that lookupctl skipped because they
// already existed. Those extra records are harmless, since creating an existing name has no effect.
func (t *Traffic) Import(ctx context.Context, replica, from *fleet.Replica) error {
	o := history.Operation{Client: "importer", Replica: replica.Name(), Status: http.StatusOK}
	var made []history.Operation
	for i := range topicsAtOnce {
		o.Topic = t.numbered(i)
		o.Channel = ""
		o.Action = history.CreateTopic
		made = append(made, o)
		for c := range importedChannels {
			o.Channel = fmt.Sprint("c", c)
			o.Action = history.CreateChannel
			made = append(made, o)
			if err := from.Post(ctx, "/channel/create?topic="+o.Topic+"&channel="+o.Channel); err != nil {
				return err
			}
		}
	}
	start := t.now()
	_, err := replica.Lookupctl(ctx, "import", "--from", from.IP)
	end := t.now()
	if err != nil && strings.Contains(err.Error(), "nothing was changed") {
		return err
	}
	for _, o := range made {
		o.Start = start
		o.End = end
		if err != nil {
			o.Status = 0
			o.Message = "may have been partly applied"
		}
		t.out.Add(o)
	}
	return err
}

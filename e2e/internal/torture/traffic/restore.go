package traffic

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// Restore restores a file written by `lookupctl snapshot save`. The cluster applies a restore as
// individual creates and deletes, so that is how the restore is recorded. Names that needed no
// change are recorded too. Those extra records are harmless, because the operations would have had
// no effect.
func (t *Traffic) Restore(ctx context.Context, replica *fleet.Replica, file string) error {
	saved, err := contents(file)
	if err != nil {
		return err
	}
	o := history.Operation{Client: "restorer", Replica: replica.Name(), Start: t.now(), Status: http.StatusOK}
	_, err = replica.Lookupctl(ctx, "snapshot", "restore", "--prune", file)
	o.End = t.now()
	if err != nil {
		// The restore may have been partly applied.
		o.Status = 0
		o.Message = err.Error()
	}
	for _, o.Topic = range t.recent(o.Start) {
		channels, exists := saved[o.Topic]
		o.Channel = ""
		o.Action = history.DeleteTopic
		if exists {
			o.Action = history.CreateTopic
		}
		t.out.Add(o)
		for i := range history.ChannelsOfTopic {
			o.Channel = fmt.Sprint("c", i)
			o.Action = history.DeleteChannel
			if slices.Contains(channels, o.Channel) {
				o.Action = history.CreateChannel
			}
			t.out.Add(o)
		}
	}
	return err
}

// recent returns the topics that may exist now, or may have existed when a backup was taken.
func (t *Traffic) recent(now history.Moment) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var names []string
	for _, u := range t.topics {
		if now-u.since < 3*retireAfter {
			names = append(names, u.name)
		}
	}
	return names
}

// contents returns the topics in a backup, with their channels.
func contents(file string) (map[string][]string, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	body, err := snapfile.NewReader(f)
	if err != nil {
		return nil, err
	}
	registry := fsm.New()
	if err := registry.Restore(body); err != nil {
		return nil, errors.Join(errors.New("read a backup"), err)
	}
	topics := map[string][]string{}
	registry.State().Contents(func(topic string, exists bool, channels []string) bool {
		if exists {
			topics[topic] = slices.Clone(channels)
		}
		return true
	})
	return topics, nil
}

package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/fsm"
)

const (
	applyPath = "/topics/apply"
	// maxApplyBytes limits the body of a request to applyPath. The limit allows 100,000 changes with
	// the longest names.
	maxApplyBytes = 32 << 20
	// maxApplyObjectBytes limits the size of one JSON object in the body, including the white space
	// before the object. Decoding an object takes several times its size in memory.
	maxApplyObjectBytes = 1 << 20
	// maxApplying bounds the number of uncommitted changes across all apply requests. The limit is
	// high because Raft commits a batch of changes as quickly as a single one.
	maxApplying = 512
)

// registryChange is one object in the body of applyPath. `lookupctl -o json apply` prints changes in
// this form.
type registryChange struct {
	// Action is "create" or "delete".
	Action string `json:"action"`
	Topic  string `json:"topic"`
	// Channel is empty if the change applies to the topic itself.
	Channel string `json:"channel"`
	// Channels is decoded only to reject it. Ignoring it would turn the deletion of some channels into that
	// of their topic.
	Channels any `json:"channels"`
}

// nameRule describes fsm.ValidName.
const nameRule = "1 to 64 characters from a-z, A-Z, 0-9, '.', '_' and '-', including any #ephemeral at the end"

// validate returns an error code and a reason if the change is invalid, and empty strings otherwise.
func (c registryChange) validate() (code, reason string) {
	channels, isList := c.Channels.([]any)
	createsNoChannel := c.Action == "create" && isList && len(channels) == 0
	switch {
	case !fsm.ValidName(c.Topic):
		return "INVALID_ARG_TOPIC", fmt.Sprintf(`"topic" is %.80q, but must be %s`, c.Topic, nameRule)
	case c.Channel != "" && !fsm.ValidName(c.Channel):
		return "INVALID_ARG_CHANNEL", fmt.Sprintf(`"channel" is %.80q, but must be %s`, c.Channel, nameRule)
	case c.Action != "create" && c.Action != "delete":
		return "INVALID_ARG_ACTION", fmt.Sprintf(`"action" is %.80q, but must be "create" or "delete"`, c.Action)
	case c.Channels != nil && !createsNoChannel:
		return "INVALID_ARG_CHANNEL", `"channels" is not supported: write one change with "channel" for each channel`
	}
	return "", ""
}

// changeSet holds the valid changes of a request as lines of "topic channel". These lines take less
// memory than the request body, whereas fsm.Change values would take ten times the size of the
// body.
type changeSet struct {
	deletions strings.Builder
	creations strings.Builder
	count     int
}

func (s *changeSet) add(c registryChange) {
	lines := &s.creations
	if c.Action == "delete" {
		lines = &s.deletions
	}
	lines.WriteString(c.Topic + " " + c.Channel + "\n")
	s.count++
}

func creation(topic, channel string) fsm.Change {
	if channel == "" {
		return fsm.CreateTopic(topic)
	}
	return fsm.CreateChannel(topic, channel)
}

func deletion(topic, channel string) fsm.Change {
	if channel == "" {
		return fsm.DeleteTopic(topic)
	}
	return fsm.DeleteChannel(topic, channel)
}

// apply creates and deletes many topics and channels. It reads all changes first, and applies
// nothing if any of them is invalid. Deletions come first, because they may make room under the
// registry's limits.
func (s *Server) apply(w http.ResponseWriter, r *http.Request) response {
	changes, problem := readChanges(w, r)
	if problem != nil {
		return *problem
	}
	by := requesterOf(r)
	err := s.applyLines(r, by, changes.deletions.String(), deletion)
	if err == nil {
		err = s.applyLines(r, by, changes.creations.String(), creation)
	}
	s.renewWrite(w)
	if err != nil {
		return s.requestError(r, err)
	}
	return s.encode(w, struct {
		Message string `json:"message"`
		Changes int    `json:"changes"`
	}{"APPLIED", changes.count})
}

// applyLines proposes the change for each line of a changeSet. After an error, it proposes no
// further changes but waits for the changes in flight, so that the registry has settled when the
// client sees the error.
func (s *Server) applyLines(
	r *http.Request, by fsm.Requester, lines string, change func(topic, channel string) fsm.Change,
) error {
	g, untilError := errgroup.WithContext(r.Context())
	for line := range strings.Lines(lines) {
		if s.applying.Acquire(untilError, 1) != nil {
			break
		}
		topic, channel, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		g.Go(func() error {
			defer s.applying.Release(1)
			return s.applyOne(r.Context(), change(topic, channel).AskedBy(by))
		})
	}
	return cmp.Or(g.Wait(), r.Context().Err())
}

// applyOne applies one change. Deleting a missing channel is not an error, because the channel may
// have been deleted with its topic or by another request.
func (s *Server) applyOne(ctx context.Context, c fsm.Change) error {
	if err := s.cfg.Replica.Change(ctx, c); !errors.Is(err, fsm.ErrChannelNotFound) {
		return err
	}
	return nil
}

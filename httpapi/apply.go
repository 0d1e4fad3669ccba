package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
)

const (
	applyPath = "/topics/apply"
	// maxApplyBytes is the largest body of applyPath. It fits 100,000 changes with the longest names.
	maxApplyBytes = 32 << 20
	// maxApplyObjectBytes is the largest JSON object in that body, with the white space before it.
	// Decoding an object takes several times its size.
	maxApplyObjectBytes = 1 << 20
	// maxApplying is how many changes of all requests together may wait for their commit. A commit
	// takes as long for many changes as for one.
	maxApplying = 512
)

var answerInvalidAction = message(http.StatusBadRequest, "INVALID_ARG_ACTION")

// registryChange is one object in the body of applyPath. `lookupctl -o json apply` prints changes in
// this form.
type registryChange struct {
	Action  string `json:"action"` // create or delete
	Topic   string `json:"topic"`
	Channel string `json:"channel"` // "" for the topic itself
}

// validate returns the response to an invalid change, or nil.
func (c registryChange) validate() *answer {
	switch {
	case !fsm.ValidName(c.Topic):
		return &answerInvalidTopic
	case c.Channel != "" && !fsm.ValidName(c.Channel):
		return &answerInvalidChannel
	case c.Action != "create" && c.Action != "delete":
		return &answerInvalidAction
	}
	return nil
}

// changeSet holds the valid changes of a request as lines of "topic channel". That takes less memory
// than the body, whereas an fsm.Change takes ten times as much as its JSON.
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

// apply creates and deletes many topics and channels. It reads all changes first, and makes none if
// one is invalid. Deletions come first, because they may make room under the registry's limits.
func (s *Server) apply(w http.ResponseWriter, r *http.Request) answer {
	changes, problem := readChanges(w, r)
	if problem != nil {
		return *problem
	}
	err := s.applyLines(r, changes.deletions.String(), deletion)
	if err == nil {
		err = s.applyLines(r, changes.creations.String(), creation)
	}
	s.renewWrite(w)
	if err != nil {
		return s.requestError(r, err)
	}
	return answer{
		code: http.StatusOK,
		form: formJSON,
		body: encodeKnown(struct {
			Message string `json:"message"`
			Changes int    `json:"changes"`
		}{"APPLIED", changes.count}),
	}
}

// applyLines makes the change for each line of a changeSet. After an error it starts no more, but
// waits for those in flight, so that a client that is told about a limit sees the final registry.
func (s *Server) applyLines(r *http.Request, lines string, change func(topic, channel string) fsm.Change) error {
	by := requesterOf(r)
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

// applyOne makes one change. A channel to delete may be gone, with its topic or by another request.
func (s *Server) applyOne(ctx context.Context, c fsm.Change) error {
	if err := s.cfg.Replica.Change(ctx, c); !errors.Is(err, fsm.ErrChannelNotFound) {
		return err
	}
	return nil
}

// readChanges returns the changes in a request's body. If problem is not nil, it is the response.
func readChanges(w http.ResponseWriter, r *http.Request) (changes *changeSet, problem *answer) {
	caller, authorized := r.Context().Value(callerKey{}).(auth.Caller)
	changes = &changeSet{}
	body := &objectLimiter{body: r.Body}
	decoder := json.NewDecoder(body)
	for {
		var change registryChange
		body.start = decoder.InputOffset()
		err := decoder.Decode(&change)
		if errors.Is(err, io.EOF) {
			return changes, nil
		}
		if err != nil {
			return nil, bodyAnswer(err)
		}
		if problem := change.validate(); problem != nil {
			return nil, problem
		}
		if authorized {
			if err := caller.May(auth.Write, change.Topic); err != nil {
				a := refusalAnswer(w, credentialsOf(r), err)
				return nil, &a
			}
		}
		changes.add(change)
	}
}

// objectLimiter keeps a json.Decoder from buffering more than maxApplyObjectBytes.
type objectLimiter struct {
	body io.Reader
	// start is the offset at which the current object begins, and offset that of the next Read.
	start  int64
	offset int64
}

// Read implements io.Reader.
func (l *objectLimiter) Read(p []byte) (int, error) {
	room := l.start + maxApplyObjectBytes - l.offset
	if room <= 0 {
		return 0, api.Errorf(errBodyTooLarge, "an object in the request body exceeds the limit of %s",
			formatBytes(maxApplyObjectBytes))
	}
	n, err := l.body.Read(p[:min(int64(len(p)), room)])
	l.offset += int64(n)
	return n, err
}

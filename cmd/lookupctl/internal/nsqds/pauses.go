package nsqds

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// recordedPause is a pause that the replicas know of, and finish if lookupctl cannot. The zero value stands for one
// that could not be recorded.
type recordedPause struct {
	id string
	// pauseBy is the end of its lease.
	pauseBy time.Time
}

// recordPause tells the replicas that a step is about to pause its topic. nsqlookupd and a cluster without a quorum
// cannot be told, which must not cost the backlog.
func (f *Fleet) recordPause(ctx context.Context, s Step, isPartial bool) recordedPause {
	p := recordedPause{rand.Text(), time.Now().Add(nsqdapi.PauseLease)}
	// The lease leaves no time to fail over. If the pause is recorded late, the replicas remove the record.
	ctx, cancel := context.WithTimeout(ctx, nsqdapi.PauseLease/2)
	defer cancel()
	serving := f.Lookupd.WithAddrs(f.Lookupd.Timeout, f.Lookupd.Serving())
	query := client.Params("topic", s.Topic, "id", p.id, "node", s.Nsqd.Node, "partial", strconv.FormatBool(isPartial))
	if serving.Do(ctx, http.MethodPost, api.RecordPausePath, query, nil) != nil {
		return recordedPause{}
	}
	return p
}

// ForgetPause removes the record of a pause.
func (f *Fleet) ForgetPause(ctx context.Context, topic, id string) error {
	return f.Lookupd.Do(ctx, http.MethodPost, api.RecordPausePath,
		client.Params("topic", topic, "id", id, "undo", "true"), nil)
}

// InterruptedRepair is a step whose pause is still recorded.
type InterruptedRepair struct {
	Step
	ID        string
	isPartial bool
}

// InterruptedRepairs returns the repairs of a topic that nobody has finished.
func (f *Fleet) InterruptedRepairs(ctx context.Context, topic string) (repairs []InterruptedRepair, err error) {
	var list api.Pauses
	err = f.Lookupd.Get(ctx, api.PausesPath, client.Params("topic", topic), &list)
	for _, p := range list.Pauses {
		n := unlisted(client.Producer{
			BroadcastAddress: p.BroadcastAddress,
			TCPPort:          p.TCPPort,
			HTTPPort:         p.HTTPPort,
			Hostname:         p.Hostname,
		})
		step := Step{Nsqd: n, Topic: p.Topic, Channels: p.Channels}
		repairs = append(repairs, InterruptedRepair{step, p.ID, p.Partial})
	}
	return repairs, err
}

// Redirect returns the repairs of the nsqd that had one name, for the listed nsqd that has the other.
func (f *Fleet) Redirect(ctx context.Context, all []InterruptedRepair, from, to string) ([]InterruptedRepair, error) {
	listed, err := f.List(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("list the nsqds: %w", err)
	}
	successor, err := f.findFromHere(ctx, WithTopic(listed, all[0].Topic), to)
	if err != nil {
		return nil, err
	} else if successor == nil {
		return nil, fmt.Errorf("no nsqd of topic %s is called %s", all[0].Topic, to)
	}
	var redirected []InterruptedRepair
	var names []string
	for _, repair := range all {
		if names = append(names, repair.Nsqd.DisplayName()); repair.Nsqd.DisplayName() == from {
			repair.Nsqd = *successor
			redirected = append(redirected, repair)
		}
	}
	if redirected == nil {
		return nil, fmt.Errorf("no repair was interrupted on %s, only on %s", from, strings.Join(names, ", "))
	}
	return redirected, nil
}

// Finish creates the channels of an interrupted repair, and unpauses the topic. The result is NothingToDo if the topic
// is not paused. It leaves the record in place.
func (f *Fleet) Finish(ctx context.Context, i InterruptedRepair) Outcome {
	o, do := Outcome{Step: i.Step, Result: Failed}, f.newRepair(i.Step)
	var topic nsqdapi.Topic
	if o.Err = f.retry(ctx, func() error { return f.checkIdentity(ctx, i.Nsqd) }); o.Err == nil {
		topic, _, o.Err = do.Read(ctx)
	}
	if o.Err == nil && topic.Paused {
		o.Err = do.Finish(ctx, topic, i.isPartial)
	}
	if o.Created, o.Remaining = do.Created, do.Remaining; o.Err == nil {
		if o.Result = NothingToDo; topic.Paused {
			o.Result = Done
		}
	}
	return o
}

package traffic

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// operatorPause is the longest pause between two commands, each of which starts a process.
const operatorPause = time.Second

// operate keeps running lookupctl commands against random replicas, until ctx is canceled.
func (t *Traffic) operate(ctx context.Context, r *rand.Rand) {
	for ctx.Err() == nil {
		replica := pick(r, t.fleet.Replicas)
		if r.IntN(2) == 0 {
			t.command(ctx, replica, false, pick(r, []string{"status", "members", "topics", "nodes"}))
		} else if r.IntN(3) == 0 {
			t.command(ctx, replica, true, "verify")
		} else {
			o := history.Operation{
				Client:  "operator",
				Replica: replica.Name(),
				Topic:   t.topic(r),
				Channel: fmt.Sprint("c", r.IntN(history.ChannelsOfTopic)),
			}
			o.Action = pick(r, []history.Action{history.CreateTopic, history.DeleteTopic,
				history.CreateChannel, history.DeleteChannel})
			t.administer(ctx, replica, o)
		}
		fleet.Hold(ctx, time.Duration(r.Int64N(int64(operatorPause))))
	}
}

// administer makes a change with lookupctl.
func (t *Traffic) administer(ctx context.Context, replica *fleet.Replica, o history.Operation) {
	what, verb, _ := strings.Cut(map[history.Action]string{
		history.CreateTopic:   "topic create",
		history.DeleteTopic:   "topic delete",
		history.CreateChannel: "channel create",
		history.DeleteChannel: "channel delete",
	}[o.Action], " ")
	args := []string{what, verb, o.Topic}
	if what == "channel" {
		args = append(args, o.Channel)
	}
	if o.Action != history.CreateTopic {
		args = append(args, "--skip-nsqds") // The history would lack what the command changes on the nsqds.
	}
	o.Start = t.now()
	failure := t.command(ctx, replica, true, args...)
	o.End = t.now()
	switch {
	case failure == "":
		o.Status = http.StatusOK
	case absent.MatchString(failure):
		o.Status = http.StatusNotFound
	default:
		o.Message = failure
	}
	t.out.Add(o)
}

// absent matches lookupctl's errors for a topic or channel that does not exist. These errors do not
// count as failures.
var absent = regexp.MustCompile(`there is no topic|topic \S+ does not exist|topic \S+ has no channel|_NOT_FOUND`)

// command runs lookupctl, records the invocation, and returns the error text, if any.
func (t *Traffic) command(ctx context.Context, replica *fleet.Replica, majority bool, args ...string) (failure string) {
	i := history.Invocation{Replica: replica.Name(), Text: strings.Join(args, " "), Majority: majority, Start: t.now()}
	_, err := replica.Lookupctl(ctx, args...)
	i.End = t.now()
	if err != nil {
		failure = err.Error()
	}
	if !absent.MatchString(failure) {
		i.Failure = failure
	}
	// Do not record a command that was interrupted by the end of the run.
	if ctx.Err() == nil {
		t.out.Add(i)
	}
	return failure
}

package traffic

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

// operatorPause is the time between two commands; each is a process of its own.
const operatorPause = time.Second // the longest pause

// operate runs commands of lookupctl at random replicas, until the context ends.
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
				Channel: fmt.Sprint("c", r.IntN(channelsOfTopic)),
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

// absent matches the errors of lookupctl for a target that does not exist, which are no failures.
var absent = regexp.MustCompile(`there is no topic|topic \S+ does not exist|topic \S+ has no channel|_NOT_FOUND`)

// command runs lookupctl, records the result, and returns its error.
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
	if ctx.Err() == nil { // otherwise the end of the run has ended it
		t.out.Add(i)
	}
	return failure
}

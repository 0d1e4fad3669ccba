package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/topology"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

const (
	kindQueuePaused = "queue_paused"
	kindQueueUnread = "queue_unread"
)

// queuesTimeout leaves a replica a second more than it waits for an nsqd that hangs.
const queuesTimeout = 3 * time.Second

// CheckQueues starts to read the queues from the replica that is serving c, so that the other checks can run
// meanwhile. The caller must call the result once. It waits for the response, and adds the notes to a report.
func CheckQueues(ctx context.Context, c *client.Client) (addTo func(*Report)) {
	base := c.Serving()
	var queues api.Queues
	done := make(chan error)
	go func() {
		done <- c.WithAddrs(min(c.Timeout, queuesTimeout), base).Do(ctx, http.MethodGet, api.QueuesPath, nil, &queues)
	}()
	return func(r *Report) {
		switch err := <-done; {
		case client.IsNotFound(err, "NOT_FOUND"):
			r.NotChecked = append(r.NotChecked, "the queues, because "+base+" runs 1.5 or an earlier release")
		case err != nil:
			r.NotChecked = append(r.NotChecked, fmt.Sprintf("the queues (%s)", client.Brief(base, err)))
		default:
			r.addQueues(queues)
		}
	}
}

// backlog is a topic or a channel that holds messages which it does not deliver.
type backlog struct {
	topic, name string
	depth       int64
}

func (r *Report) addQueues(queues api.Queues) {
	var paused, unread []backlog
	for _, t := range queues.Topics {
		if depth := depthBehind(t.Obstacles, api.TopicPaused); depth > 0 {
			paused = append(paused, backlog{t.Topic, "topic " + t.Topic, depth})
		}
		if depth := depthBehind(t.Obstacles, api.NoChannel); depth > 0 && !topology.IsEphemeral(t.Topic) {
			unread = append(unread, backlog{t.Topic, "topic " + t.Topic, depth})
		}
		for _, c := range t.Channels {
			if topology.IsEphemeral(c.Channel) {
				continue
			}
			if depth := depthBehind(c.Obstacles, api.ChannelPaused); depth > 0 {
				paused = append(paused, backlog{t.Topic, t.Topic + "/" + c.Channel, depth})
			}
			if depth := depthBehind(c.Obstacles, api.NoConsumer); depth > 0 {
				unread = append(unread, backlog{t.Topic, t.Topic + "/" + c.Channel, depth})
			}
		}
	}
	r.noteBacklogs(paused, kindQueuePaused, "messages are waiting in %s", "paused queue",
		"a paused topic or channel delivers nothing, and fills the nsqds' disks")
	r.noteBacklogs(unread, kindQueueUnread, "messages are waiting in %s without a consumer", "queue",
		"that is normal between the runs of a batch consumer; a queue that nobody reads fills the nsqds' disks")
	r.Steps = append(r.Steps, "the queues")
	var silent []string
	for _, n := range queues.Unanswered {
		silent = append(silent, n.Node)
	}
	if len(silent) > 0 {
		r.NotChecked = append(r.NotChecked,
			"the queues on "+output.Abbreviate(silent, maxNames)+"; 'lookupctl queues' says why")
	}
}

// depthBehind returns the number of messages that an obstacle with this cause holds up.
func depthBehind(obstacles []api.Obstacle, cause api.ObstacleCause) int64 {
	if i := slices.IndexFunc(obstacles, func(o api.Obstacle) bool { return o.Cause == cause }); i >= 0 {
		return obstacles[i].Depth
	}
	return 0
}

// noteBacklogs adds one note that names the largest backlogs. headline is a format for their number and noun.
func (r *Report) noteBacklogs(backlogs []backlog, kind, headline, noun, why string) {
	if len(backlogs) == 0 {
		return
	}
	slices.SortStableFunc(backlogs, func(a, b backlog) int { return cmp.Compare(b.depth, a.depth) })
	var names, topics []string
	for i, b := range backlogs {
		names = append(names, fmt.Sprintf("%s (%d)", diag.Printable(b.name), b.depth))
		if i < maxNames && !slices.Contains(topics, b.topic) {
			topics = append(topics, b.topic)
		}
	}
	r.Notes++
	r.Findings = append(r.Findings, Finding{
		Severity: api.Note,
		Check:    diag.CheckNsqds,
		Kind:     kind,
		Where:    []string{},
		Topics:   topics,
		What:     fmt.Sprintf(headline, findings.Count(len(names), noun)) + ": " + output.Abbreviate(names, maxNames),
		Why:      why,
		Do:       "unless this is intended, see what to do: `lookupctl queues " + diag.Quote(topics[0]) + "`",
	})
}

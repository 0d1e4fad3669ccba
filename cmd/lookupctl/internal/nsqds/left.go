package nsqds

import (
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// messagesLeft describes the messages that remain on an nsqd.
type messagesLeft struct {
	Topics   []topicLeft // topics that still hold messages, sorted by name
	Received uint64      // total messages published since the nsqd started
}

// topicLeft is a topic with messages that no consumer has finished.
type topicLeft struct {
	Name     string
	Messages int64    // queued, in flight and deferred, summed over the channels
	Stuck    []string // obstacles to delivery, such as "channel x has no consumer"
	// HasUncounted is set if the nsqd has lost count in a crash, so that Messages is only a lower bound.
	HasUncounted bool
}

// Messages returns a lower bound on the number of messages left.
func (l messagesLeft) Messages() (n int64) {
	for _, t := range l.Topics {
		n += t.Messages
	}
	return n
}

// String summarizes the remaining messages for an operator.
func (l messagesLeft) String() string {
	const most = 5
	texts := make([]string, 0, most)
	for _, t := range l.Topics[:min(len(l.Topics), most)] {
		text := fmt.Sprintf("%s %d", t.Name, t.Messages)
		if len(t.Stuck) > 0 {
			text += " (" + strings.Join(t.Stuck, ", ") + ")"
		}
		texts = append(texts, text)
	}
	if more := len(l.Topics) - most; more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more topics", more))
	}
	summary := fmt.Sprintf("%d left: %s", l.Messages(), strings.Join(texts, ", "))
	if slices.ContainsFunc(l.Topics, func(t topicLeft) bool { return t.HasUncounted }) {
		return "at least " + summary + "; the true number is unknown, because the nsqd reports a negative depth"
	}
	return summary
}

// countLeft totals the messages of each topic.
func countLeft(s nsqdapi.Stats) (l messagesLeft) {
	for _, t := range s.Topics {
		l.Received += t.Received
		of := topicLeft{Name: t.Name, Messages: t.Messages(), HasUncounted: t.HasUncounted()}
		switch {
		case t.Messages() > 0 && t.Paused:
			of.Stuck = append(of.Stuck, "the topic is paused")
		case t.Messages() > 0 && len(t.Channels) == 0:
			of.Stuck = append(of.Stuck, "the topic has no channel")
		}
		for _, c := range t.Channels {
			waiting := c.Messages() + c.InFlight + c.Deferred
			of.Messages += waiting
			of.HasUncounted = of.HasUncounted || c.HasUncounted()
			switch {
			case waiting > 0 && c.Paused:
				of.Stuck = append(of.Stuck, "channel "+c.Name+" is paused")
			case waiting > 0 && c.Clients == 0:
				of.Stuck = append(of.Stuck, "channel "+c.Name+" has no consumer")
			}
		}
		if of.Messages > 0 {
			l.Topics = append(l.Topics, of)
		}
	}
	return l
}

// quietLooks is the number of consecutive polls that must find the nsqd empty and without new
// messages before it is considered safe to stop. The delay gives publishing clients time to poll
// /publishers and learn that the nsqd is drained.
const quietLooks = 3

// quietWatch decides when an nsqd is safe to stop. The zero value is ready to use.
type quietWatch struct {
	looks    int // consecutive polls that found the nsqd empty
	received uint64
	polled   bool
}

// Add records the result of a poll, and reports whether the nsqd is safe to stop. Call it about
// once a second.
func (w *quietWatch) Add(l messagesLeft) bool {
	if l.Messages() > 0 || l.Received != w.received {
		w.looks = 0
	}
	if l.Messages() == 0 {
		w.looks++
	}
	w.received = l.Received
	w.polled = true
	return w.looks > quietLooks
}

// Busy reports whether the nsqd has received messages since the previous poll.
func (w *quietWatch) Busy(l messagesLeft) bool { return w.polled && l.Received > w.received }

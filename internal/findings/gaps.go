package findings

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// OwedFor is how long an nsqd may lack an owed channel before that is a warning. It covers the 5 s for which a topic
// without a channel waits for further declarations.
const OwedFor = 10 * time.Second

// GapCause is why a Gap stays open. The causes that say the most come first.
type GapCause int

const (
	// CallFailed means that a replica has tried to call the nsqd.
	CallFailed GapCause = iota
	// Blocked means that the topic has no channel on the nsqd, and is not owed all the registered ones.
	Blocked
	// Unrepaired means that the channels are owed, and that no replica has reported a failure.
	Unrepaired
	// NotOwed means that the topic has no channel on the nsqd, and that several undeclared ones are each on several
	// other nsqds. Their consumers would compete for its backlog.
	NotOwed
)

// Gap is a topic that has lacked wanted channels on a connected nsqd for too long.
type Gap struct {
	TopicOnNsqd
	// HTTPAddress is that of the nsqd, and Replicas holds the IDs of the replicas to which it is connected.
	HTTPAddress string
	Replicas    []string
	// IsBare is set if the topic has no channel at all on the nsqd.
	IsBare bool
	// Channels holds the first of the wanted channels, and Wanted counts them all.
	Channels []string
	Wanted   int
	// Blockers holds the first of the other channels that a bare topic would have to get too.
	Blockers []string
	// Undeclared holds those of Channels and Blockers that are not declared, or whose declaration is suspended.
	// Deleted holds those of them that someone has deleted.
	Undeclared, Deleted []string

	Cause GapCause
	// Reason and Advice explain CallFailed.
	Reason, Advice string
}

// checkGaps warns of channels that miss an nsqd's messages, and of backlogs that the first consumer would take from the
// other channels.
func (c *checker) checkGaps() {
	var bare, others []Gap
	for _, g := range c.Registry.Gaps {
		switch {
		case c.registryIsStale(): // No repair runs without a quorum, and the nsqd may have the channels by now.
		case g.IsBare:
			bare = append(bare, g)
		default:
			others = append(others, g)
		}
	}
	if len(bare) > 0 {
		f := c.gapFinding(bare, plural(len(bare), "a topic has", "topics have")+" none of the registered channels")
		f.Kind = diag.TopicWaiting
		f.Why = "the first consumer that connects to that nsqd takes all the waiting messages, " +
			"and the other channels miss them"
		f.Do += "; if the topic does not belong on that nsqd, delete it there"
		c.add(f)
	}
	if len(others) > 0 {
		f := c.gapFinding(others, "channels stay missing on nsqds that should have them")
		f.Kind, f.Why = diag.ChannelMissing, missingChannelHarm
		c.add(f)
	}
}

// gapFinding describes the first gaps, grouped by their causes. It reorders gaps.
func (c *checker) gapFinding(gaps []Gap, headline string) api.Finding {
	slices.SortStableFunc(gaps, func(a, b Gap) int { return cmp.Compare(a.Cause, b.Cause) })
	shown := gaps[:min(len(gaps), maxTopics)]
	var topics, causes, details, advice []string
	places := make(map[string][]string)
	for _, g := range shown {
		cause := c.causeOf(g)
		topics, causes, advice = appendNew(topics, g.Topic), appendNew(causes, cause), appendNew(advice, g.Advice)
		channels := joinFirst(g.Channels[:min(len(g.Channels), maxNames)], g.Wanted, ", ")
		places[cause] = append(places[cause], diag.Printable(g.String())+" lacks "+channels)
	}
	for _, cause := range causes {
		details = append(details, strings.Join(places[cause], "; ")+" ("+cause+")")
	}
	if len(gaps) > len(shown) {
		details = append(details, "and more")
	}
	return api.Finding{
		Severity: api.Warning,
		Topics:   topics,
		What:     headline + ": " + strings.Join(details, "; "),
		Do:       strings.Join(append(advice, closingAdvice(shown, c.Registry.Gaps)...), "; "),
	}
}

// appendNew appends an item unless it is empty, or the list has it.
func appendNew(list []string, item string) []string {
	if item == "" || slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

func (c *checker) causeOf(g Gap) string {
	switch g.Cause {
	case CallFailed:
		return "a replica cannot call the nsqd: " + g.Reason
	case Blocked:
		return "the repair would take the waiting messages from channels that are not declared: " +
			joinNames(g.Blockers)
	case NotOwed:
		return "several other nsqds have them, but they are not declared"
	case Unrepaired:
	}
	// One replica that repairs the nsqd is enough.
	modes := make(map[diag.RepairMode]bool)
	for _, id := range g.Replicas {
		modes[c.Reports[id].Repair.Mode] = true
	}
	switch {
	case modes[diag.RepairOn]:
		return "the replicas have not finished the repair, and report no failure"
	case modes[""]:
		return "the nsqd's replica runs an older release, or does not respond"
	case modes[diag.RepairLocal]:
		return "the repair is off, because the nsqd's replica serves HTTP only on a loopback address"
	}
	return "the repair is off, because of -create-missing-channels=false"
}

// closingAdvice says how to close the shown gaps by hand. 'channel create' declares its channels for good, and gives a
// bare topic its blockers too. So it is advised without a condition only if all of the topic's gaps lack nothing but
// declared channels, and it never names a deleted one.
func closingAdvice(shown, all []Gap) (advice []string) {
	var declared, undeclared creations
	var byHand []string
	for _, g := range shown {
		hasUndeclared := func(other Gap) bool { return other.Topic == g.Topic && len(other.Undeclared) > 0 }
		commands := &declared
		if slices.ContainsFunc(all, hasUndeclared) {
			commands = &undeclared
			if g.Wanted == len(g.Channels) && len(byHand) < maxCommands {
				byHand = append(byHand, createOnNsqd(g))
			}
		}
		for _, channel := range slices.Concat(g.Channels, g.Blockers) {
			if !slices.Contains(g.Deleted, channel) {
				commands.add(g.Topic, channel)
			}
		}
	}
	if len(declared.topics) > 0 {
		advice = append(advice, "create the channels now, from a machine that reaches the nsqd: "+declared.commands())
	}
	if len(undeclared.topics) > 0 {
		advice = append(advice, "only if every nsqd of the topic needs all these channels, declare them: "+
			undeclared.commands())
	}
	if len(byHand) > 0 {
		advice = append(advice, "to give the nsqd just the channels that it lacks, and declare nothing: "+
			strings.Join(byHand, "; "))
	}
	return advice
}

// createOnNsqd returns a command that creates a gap's channels on its nsqd, so that each gets the waiting messages.
func createOnNsqd(g Gap) string {
	request := func(path, query string) string {
		return diag.Quote("http://" + g.HTTPAddress + path + "?topic=" + url.QueryEscape(g.Topic) + query)
	}
	var requests []string
	for _, channel := range g.Channels {
		requests = append(requests, request("/channel/create", "&channel="+url.QueryEscape(channel)))
	}
	if g.IsBare && len(requests) > 1 {
		requests = append(slices.Insert(requests, 0, request("/topic/pause", "")), request("/topic/unpause", ""))
	}
	return "`curl -sS -X POST " + strings.Join(requests, " ") + "`"
}

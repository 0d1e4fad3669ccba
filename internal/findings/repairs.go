package findings

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// PausedFor is how long the pause of a repair may last before it is reported. That is enough for an nsqd to reconnect,
// and for another replica to take over.
const PausedFor = 30 * time.Second

// TopicOnNsqd is a topic on one nsqd that has been in some state since a time.
type TopicOnNsqd struct {
	Topic string
	Nsqd  string // broadcast_address:tcp_port
	Since time.Time
}

func (t TopicOnNsqd) String() string { return t.Topic + " on " + t.Nsqd }

// PausedTopic is a recorded pause.
type PausedTopic struct {
	TopicOnNsqd
	ID string
}

// checkPausedTopics reports the repairs that no replica has finished.
func (c *checker) checkPausedTopics() {
	var places, topics, commands, renamings []string
	seen := make(map[string]bool) // Several replicas may have recorded a pause of the same topic.
	for _, p := range c.Registry.Paused {
		if c.Now.Sub(p.Since) < PausedFor || seen[p.String()] {
			continue
		}
		seen[p.String()] = true
		if places = append(places, p.String()); len(places) > maxTopics {
			continue
		}
		if !slices.Contains(topics, p.Topic) {
			topics = append(topics, p.Topic)
			commands = append(commands, "`lookupctl topic resume "+quoteArgs(p.Topic)+"`")
		}
		suspects := c.suspectsOf(p)
		if len(suspects) > 0 {
			places[len(places)-1] += " (which may now be " + strings.Join(suspects, " or ") + ")"
		}
		for _, nsqd := range suspects {
			names := strings.TrimPrefix(diag.Quote(p.Nsqd+","+nsqd), "-- ")
			renamings = append(renamings, "`lookupctl topic resume --renamed "+names+" "+quoteArgs(p.Topic)+"`")
		}
	}
	if len(places) == 0 {
		return
	}
	do := "while the nsqd is running, finish the repair from a machine that reaches it: " + strings.Join(commands, "; ")
	if len(renamings) > 0 {
		do = "if the nsqd has that new name, and no operator has paused the topic there, run " +
			strings.Join(renamings[:min(len(renamings), maxCommands)], "; ") + "; otherwise, " + do
	}
	c.add(api.Finding{
		Kind:   diag.TopicPaused,
		Topics: topics,
		What: fmt.Sprintf("an interrupted repair may have left %s paused: %s", Count(len(places), "topic"),
			joinFirst(places[:min(len(places), maxTopics)], len(places), ", ")),
		Why: "a paused topic keeps its messages and delivers nothing, and no replica has been able to unpause it",
		Do:  do,
	})
}

// suspectsOf names a few of the nsqds that some replica suspects of being the paused one.
func (c *checker) suspectsOf(p PausedTopic) (nsqds []string) {
	for _, m := range c.members {
		for _, s := range c.Reports[m.ID].Repair.Suspects {
			if s.Topic == p.Topic && s.PauseID == p.ID {
				nsqds = append(nsqds, diag.Printable(net.JoinHostPort(s.Nsqd.Address, strconv.Itoa(s.Nsqd.Port))))
			}
		}
	}
	nsqds = distinct(nsqds)
	return nsqds[:min(len(nsqds), maxCommands)]
}

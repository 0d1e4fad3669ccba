package search

import "slices"

// action is a kind of step.
type action struct {
	name     string
	variants []string
	// lasts and several indicate whether the action uses Step.Lasts and Step.Count, respectively.
	lasts   bool
	several bool
	// weight is how likely a plan is to enable the action, in percent.
	weight int
	// alone and inOutage are the action's relative weights in the two openings of a plan that
	// drawOpening generates: a single lasting fault, and an operator at work while a replica is
	// down.
	alone    int
	inOutage int
	// client is the relative weight of an action of nsqds or nsqadmin. Every plan contains such actions.
	client int
	// outage is the action's relative weight as the long fault that opens a plan for a recommended deployment.
	outage int
	// timeout and brief are the action's relative weights in drawRunningTimeouts: as an action that starts a
	// timeout, and as a disturbance while the timeout runs.
	timeout int
	brief   int
	do      func(*task)
}

const (
	resetConnections = "reset connections"
	reuseAddress     = "reuse address"
	// The settle step waits for all earlier steps, and then runs the same checks as the end of a
	// plan.
	settle = "settle"
)

var actions = []action{
	// The network.
	{
		name:     "partition",
		variants: []string{"both ways", "both ways", "inbound", "outbound", "one link", "one link, one way"},
		lasts:    true,
		several:  true,
		weight:   40,
		alone:    2,
		outage:   5,
		brief:    3,
		do:       (*task).partition,
	},
	{
		name:     "lose packets",
		variants: []string{"5", "20", "50"},
		lasts:    true,
		weight:   12,
		alone:    1,
		outage:   1,
		do:       (*task).losePackets,
	},
	{
		name:     "delay packets",
		variants: []string{"40ms", "150ms", "300ms", "1s"},
		lasts:    true,
		several:  true,
		weight:   15,
		alone:    1,
		outage:   1,
		do:       (*task).delayPackets,
	},
	{
		name:     "limit bandwidth",
		variants: []string{"4000", "64000"},
		lasts:    true,
		weight:   8,
		alone:    1,
		outage:   1,
		do:       (*task).limitBandwidth,
	},
	{
		name:     "restart without catching up",
		variants: []string{"partition", "MTU black hole"},
		lasts:    true,
		weight:   6,
		outage:   3,
		do:       (*task).restartCutOff,
	},
	{name: "catch up slowly", weight: 4, alone: 2, do: (*task).catchUpSlowly},
	{
		name:     "MTU black hole",
		variants: []string{"both ways", "inbound", "outbound", "one link"},
		lasts:    true,
		weight:   12,
		alone:    3,
		outage:   2,
		do:       (*task).blackHole,
	},
	{
		name:     "firewall",
		variants: []string{"UDP", "gossip port", "cluster port", "new connections", "inbound connections"},
		lasts:    true,
		weight:   10,
		alone:    4,
		outage:   1,
		do:       (*task).firewall,
	},
	{
		name:     "late data",
		variants: []string{"any message", "large messages", "after an outage", "after an outage"},
		lasts:    true,
		weight:   12,
		alone:    3,
		outage:   2,
		do:       (*task).delayStreams,
	},
	{
		name:     "cut off clients",
		variants: []string{"both ways", "both ways", "requests", "responses", "slow"},
		lasts:    true,
		several:  true,
		weight:   20,
		outage:   2,
		do:       (*task).cutOffClients,
	},
	{name: resetConnections, several: true, weight: 10, timeout: 2, brief: 1, do: (*task).resetConnections},
	{
		name:     "DNS outage",
		variants: []string{"failing", "silent"},
		lasts:    true,
		several:  true,
		weight:   10,
		do:       (*task).breakDNS,
	},

	// Disks and processes.
	{
		name:     "slow disk",
		variants: []string{"30ms", "250ms", "1.2s"},
		lasts:    true,
		several:  true,
		weight:   15,
		alone:    1,
		outage:   1,
		do:       (*task).breakDisk,
	},
	{
		name:     "broken disk",
		variants: []string{"hung", "hung", "EIO", "ENOSPC"},
		lasts:    true,
		weight:   15,
		alone:    3,
		outage:   3,
		brief:    1,
		do:       (*task).breakDisk,
	},
	{
		name: "crash",
		variants: []string{
			"kill", "power cut", "SIGTERM", "during a sync", "during a commit", "during a commit", "new address",
		},
		lasts:   true,
		several: true,
		weight:  50,
		outage:  4,
		brief:   3,
		do:      (*task).crash,
	},
	{
		name:     "break all disks",
		variants: []string{"60ms", "250ms", "hung", "ENOSPC", "EROFS"},
		lasts:    true,
		weight:   8,
		outage:   3,
		do:       (*task).breakAllDisks,
	},
	{
		name:     "blackout",
		variants: []string{"power cut", "kill", "SIGTERM"},
		lasts:    true,
		weight:   8,
		outage:   2,
		brief:    1,
		do:       (*task).blackOut,
	},
	{name: "pause", lasts: true, several: true, weight: 15, alone: 1, outage: 3, do: (*task).pause},
	{name: "fail over on slow storage", variants: []string{"250ms", "1.2s"}, alone: 2, do: (*task).failOverSlowly},
	{name: "crash loop", weight: 4, alone: 1, do: (*task).crashLoop},
	{
		name:     "occupy a port",
		variants: []string{"4160", "4161", "4162", "4163"},
		weight:   5,
		alone:    2,
		do:       (*task).occupyPort,
	},
	{
		name:     "lose volume",
		variants: []string{"same address", "the others move first"},
		lasts:    true,
		weight:   15,
		do:       (*task).loseVolume,
	},
	{name: "restore old volume", lasts: true, weight: 6, do: (*task).restoreVolume},
	{
		name:     "flip a bit",
		variants: []string{"raft.db", "votes", "peers.json", "replica.json", "lives.json", "keys.json", "snapshots"},
		weight:   12,
		do:       (*task).flipBit,
	},
	{name: reuseAddress, lasts: true, do: (*task).reuseAddress},

	// The operator's procedures.
	{
		name:     "grow",
		variants: []string{"voters", "readers", "as many again"},
		several:  true,
		weight:   20,
		inOutage: 1,
		do:       (*task).grow,
	},
	{
		name:     "replace",
		variants: []string{"start first", "stop first", "same name", "same address", "same name and address"},
		several:  true,
		weight:   25,
		inOutage: 1,
		do:       (*task).replace,
	},
	{
		name:     "interrupt a join",
		variants: []string{"leave", "kill", "power cut"},
		lasts:    true,
		weight:   8,
		do:       (*task).interruptJoin,
	},
	{name: "decommission", weight: 10, do: (*task).decommission},
	{name: "rolling restart", variants: []string{"same addresses", "new addresses"}, weight: 10, do: (*task).roll},
	{name: "enable TLS", weight: 5, do: (*task).enableTLS},
	{
		name:     "demote",
		variants: []string{"for good", "for a while"},
		weight:   12,
		alone:    2,
		inOutage: 2,
		do:       (*task).demote,
	},
	{
		name:     "back up and restore",
		variants: []string{"everything", "one topic"},
		lasts:    true,
		weight:   12,
		alone:    2,
		do:       (*task).backUpAndRestore,
	},
	{
		name:     "undelete",
		variants: []string{"topic", "topic", "channel"},
		lasts:    true,
		weight:   10,
		alone:    1,
		client:   2,
		do:       (*task).undelete,
	},
	{
		name:     "disaster",
		variants: []string{"volumes", "machines", "recover twice"},
		weight:   7,
		do:       (*task).disaster,
	},

	// Single commands. Their target may be any replica, so they are often operator mistakes.
	{
		name:     "leave",
		variants: []string{"and stop", "and rejoin", "by force", "repeated"},
		several:  true,
		weight:   20,
		inOutage: 4,
		do:       (*task).leave,
	},
	{
		name:     "remove",
		variants: []string{"once", "repeated"},
		several:  true,
		weight:   15,
		inOutage: 3,
		do:       (*task).remove,
	},
	{
		name:     "transfer",
		variants: []string{"to it", "to any"},
		several:  true,
		weight:   15,
		inOutage: 1,
		brief:    2,
		do:       (*task).transfer,
	},
	{name: "rotate keys", variants: []string{"once", "repeated"}, weight: 12, inOutage: 1, do: (*task).rotateKeys},
	{name: "join", variants: []string{"its own cluster", "the other cluster"}, weight: 5, do: (*task).join},

	// Clients.
	{name: "create 300 channels", weight: 15, do: (*task).createMany},
	{
		name:     "start nsqds",
		variants: []string{"for good", "for a while", "for a while"},
		lasts:    true,
		several:  true,
		client:   4,
		do:       (*task).startNsqds,
	},
	{name: "stop an nsqd", variants: []string{"for a while", "for good"}, lasts: true, client: 4, do: (*task).stopNsqd},
	{
		name:     "cut an nsqd's power",
		variants: []string{"for a while", "for good"},
		lasts:    true,
		client:   1,
		timeout:  1,
		do:       (*task).cutNsqdPower,
	},
	{name: "abort an nsqd", lasts: true, client: 1, timeout: 3, do: (*task).abortNsqd},
	{
		name: "return with orphans",
		variants: []string{
			"reset, then delete a topic", "reset, then delete a channel", "reset, then PING and stop",
		},
		alone:  2,
		client: 2,
		do:     (*task).returnWithOrphans,
	},
	{
		name:     "return after a blackout",
		variants: []string{"crash, then delete a topic", "crash, then stop", "crash, then stop"},
		alone:    3,
		do:       (*task).returnWithOrphans,
	},
	{name: "hang an nsqd", lasts: true, client: 2, timeout: 2, do: (*task).hangNsqd},
	{name: "subscribe 24 channels", client: 2, do: (*task).subscribeMany},
	{
		name:     "delete",
		variants: []string{"topic", "topic, and use it again", "channel", "channel, and use it again"},
		client:   6,
		do:       (*task).deleteName,
	},
	{
		name: "fail a fetch",
		variants: []string{
			"undisturbed", "a consumer waits", "after a deletion", "paused by an operator",
			"the author crashes", "all replicas crash", "the nsqd crashes", "the nsqd is renamed", "a link fails",
		},
		lasts:  true,
		weight: 10,
		alone:  4,
		client: 2,
		do:     (*task).failFetch,
	},
	{
		name:     "declare while an nsqd is down",
		variants: []string{"and keeps its name", "and renamed"},
		lasts:    true,
		alone:    1,
		client:   1,
		do:       (*task).declareMeantime,
	},
	{
		name: "declare for a running nsqd",
		variants: []string{
			"one by one", "beside a local channel", "from an old list", "after a deletion in the registry",
		},
		alone:  2,
		client: 1,
		do:     (*task).declareForRunning,
	},
	{
		name:     "return empty",
		variants: []string{"declared channels", "channels of consumers"},
		lasts:    true,
		alone:    1,
		client:   1,
		do:       (*task).returnEmpty,
	},
	{name: "create a channel", variants: []string{"only", "and declare it"}, client: 2, do: (*task).createChannel},
	{
		name:     "tombstone",
		variants: []string{"only", "only", "and delete"},
		client:   4,
		timeout:  2,
		do:       (*task).tombstone,
	},
	{name: "drain an nsqd", lasts: true, client: 1, do: (*task).drainNsqd},

	{name: settle, weight: 10},
}

func actionNamed(name string) (action, bool) {
	i := slices.IndexFunc(actions, func(a action) bool { return a.name == name })
	if i < 0 {
		return action{}, false
	}
	return actions[i], true
}

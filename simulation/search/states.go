package search

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// stateInterval is the least time between two samples of a node's registry.
const stateInterval = 3 * time.Second

// stateSample is a state that a registry has published, and what it held at that time.
type stateSample struct {
	cluster string
	state   *fsm.State
	// nsqds holds the names of those that existed.
	nsqds   []string
	reads   map[string]any
	takenAt time.Time
}

// sampleState takes the node's next sample once the registry has moved on, and checks the previous one.
func (n *node) sampleState() {
	state := n.inspection.Registry
	if !n.isOpen || state == n.sampled.state || time.Since(n.sampled.takenAt) < stateInterval {
		return
	}
	next := stateSample{cluster: n.inspection.Cluster, state: state, takenAt: time.Now()}
	for _, d := range n.group.nsqds {
		next.nsqds = append(next.nsqds, d.name())
	}
	next.reads = readIndexes(state, next.nsqds)
	if n.sampled.state != nil {
		n.checkSnapshot(n.sampled, next)
	}
	n.sampled = next
}

// readIndexes reads a state through each of its indexes, counters and caches. The keys describe the reads.
func readIndexes(s *fsm.State, nsqds []string) map[string]any {
	reads := map[string]any{
		"the fingerprint":      s.Fingerprint(),
		"the format":           s.Format(),
		"the counts":           s.Counts(),
		"the footprint":        s.Footprint(),
		"HasEphemeral":         s.HasEphemeral(),
		"the replicas":         s.Replicas(),
		"the drained nsqds":    append([]fsm.Drained(nil), s.Drained()...),
		"the pauses":           append([]fsm.Pause(nil), s.Pauses()...),
		"the declarations":     s.Declarations(),
		"the orphans":          s.Orphans(),
		"the tombstones":       slices.Collect(s.Tombstones),
		"the unheld channels":  slices.Collect(s.UnheldChannels),
		"the registrations":    slices.Collect(s.Held),
		"/topics":              string(s.Topics()),
		"/nodes":               string(s.Nodes()),
		"the index of /topics": s.Modified(fsm.WatchKey{Topics: true}),
		"the index of /nodes":  s.Modified(fsm.WatchKey{Nodes: true}),
	}
	// Snapshots do not store when a vacancy began.
	for v := range s.Vacancies {
		reads["the vacancy of "+entry{Topic: v.Topic, Channel: v.Channel}.String()] =
			[]bool{v.MayReturn, v.HasOneChannel}
	}
	for session := range s.Sessions {
		reads["the sessions of "+session.Producer.Address], _ = s.Producer(session.Producer)
	}
	s.Contents(func(topic string, _ bool, channels []string) bool {
		body, _ := s.Lookup(topic)
		_, modified := s.LookupModified(topic)
		reads["/lookup of "+topic] = string(body)
		reads["/channels of "+topic] = string(s.Channels(topic))
		reads["the index of "+topic] = modified
		reads["the facts of "+topic] = readFacts(s, topic, channels, nsqds)
		return true
	})
	return reads
}

// topicFacts is what the repair reads about a topic. The fingerprint covers none of it.
type topicFacts struct {
	channels []fsm.ChannelFacts
	deleted  []string
	// older holds the channels that existed a few entries ago.
	older []string
	// forecasts depend on the topics with which each nsqd has left.
	forecasts []fsm.Forecast
}

// deletableChannels holds the durable channels that clients delete in the registry.
var deletableChannels = []string{"c0", "c1", "audit", firstChannel, deletedChannel}

func readFacts(s *fsm.State, topic string, channels, nsqds []string) (f topicFacts) {
	const fewEntries = 8
	for _, channel := range channels {
		facts, _ := s.ChannelFacts(fsm.Name{Topic: topic, Channel: channel})
		f.channels = append(f.channels, facts)
	}
	for _, channel := range deletableChannels {
		if s.WasDeleted(fsm.Name{Topic: topic, Channel: channel}) {
			f.deleted = append(f.deleted, channel)
		}
	}
	earlier := fsm.Arrival{LackedAt: s.Index() - min(s.Index(), fewEntries)}
	f.older = s.Debt(fsm.ProducerKey{}, topic, earlier, nil).Owed
	for _, name := range nsqds {
		nsqd := fsm.ProducerInfo{BroadcastAddress: name, Hostname: name, TCPPort: nsqdPort}
		f.forecasts = append(f.forecasts, s.Forecast(fsm.Mention{Nsqd: nsqd, Topic: topic}))
	}
	return f
}

// checkSnapshot checks what fingerprints cannot show, because the registry updates them as it goes: that later
// entries have left a state alone, and that its indexes equal those that a restore builds afresh.
func (n *node) checkSnapshot(sample, next stateSample) {
	g, state := n.group, sample.state
	var snapshot bytes.Buffer
	_, err := state.WriteTo(&snapshot)
	g.Must(err)
	registry := fsm.New()
	err = registry.Restore(&snapshot)
	if !g.verify(checkSnapshots, err == nil, "the snapshot of %s at index %d: %v", n, state.Index(), err) {
		return
	}
	n.compareIndexes(sample, registry.State())

	// Some indexes serve only to apply entries, so the restored registry must apply some.
	entries := g.ledger.entriesAfter(next.cluster, state.Index(), next.state.Index())
	if sample.cluster == next.cluster && len(entries) > 0 {
		for _, e := range entries {
			_, err := registry.ApplyAt(e.AppendedAt.UnixMilli(), e.Index, e.Data)
			g.Must(err)
		}
		n.compareIndexes(next, registry.State())
	}
	n.checkReleases(registry)
}

// compareIndexes compares a sample with the state at the same log index of a registry that was restored.
func (n *node) compareIndexes(sample stateSample, restored *fsm.State) {
	reads := readIndexes(restored, sample.nsqds)
	if reflect.DeepEqual(reads, sample.reads) {
		n.group.verify(checkSnapshots, true, "")
		return
	}
	for _, key := range slices.Concat(slices.Sorted(maps.Keys(sample.reads)), slices.Sorted(maps.Keys(reads))) {
		n.group.verify(checkSnapshots, reflect.DeepEqual(reads[key], sample.reads[key]),
			"at index %d, %s had %+v for %s, but a restored registry has %+v",
			restored.Index(), n, sample.reads[key], key, reads[key])
	}
}

// checkReleases ends every session of a restored registry. A registration remains if the index from the sessions
// to their topics lacks it.
func (n *node) checkReleases(registry *fsm.Registry) {
	index := registry.Head().Index()
	var keys []fsm.SessionKey
	for s := range registry.State().Sessions {
		keys = append(keys, s.Key)
	}
	registry.DropSessions(keys)
	counts := registry.Head().Counts()
	rest := registry.Head().Footprint() - int64(counts.Topics*fsm.TopicBytes+counts.Channels*fsm.ChannelBytes)
	n.group.verify(checkSnapshots, rest == 0 && counts == fsm.Counts{Topics: counts.Topics, Channels: counts.Channels},
		"at index %d, a registry that was restored from %s keeps %+v and %d bytes of registrations without a session",
		index, n, counts, rest)
}

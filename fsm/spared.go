package fsm

import (
	"github.com/tidwall/btree"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// A name is spared if an operator created it, although it is ephemeral or belongs to an ephemeral
// topic. Expiry leaves such names alone, because it removes only what nsqds left behind. Like the
// history, they are not covered by the fingerprint, and only the leader acts on them. Format 0
// has none, because its snapshots could not store them.

func newNameSet() *btree.BTreeG[Name] {
	return btree.NewBTreeGOptions(func(a, b Name) bool {
		return a.Topic < b.Topic || (a.Topic == b.Topic && a.Channel < b.Channel)
	}, btree.Options{NoLocks: true})
}

// isEphemeral reports whether the name itself has the suffix, whatever its topic is called.
func (n Name) isEphemeral() bool {
	return IsEphemeral(n.Channel) || (n.Channel == "" && IsEphemeral(n.Topic))
}

// spare records that a change has created a name, or has asked for one that exists. An ephemeral
// name counts only if a client asked for it, and not if a migration copied it from an nsqlookupd.
func (r *Registry) spare(n Name, requested bool) {
	t := r.topics.byName[n.Topic]
	if t == nil || r.format == 0 || (!IsEphemeral(n.Topic) && !IsEphemeral(n.Channel)) {
		return
	}
	holders := &t.holders
	if c := t.channels.get(n.Channel); c != nil {
		holders = &c.holders
	} else if n.Channel != "" {
		return
	}
	if !n.isEphemeral() || (requested && holders.empty()) {
		r.spared.Set(Name{t.name, keep(n.Channel)})
	}
}

// unspare is called when a name is removed.
func (r *Registry) unspare(n Name) {
	if r.spared.Len() > 0 && r.isSpared(n) {
		r.spared.Delete(n)
	}
}

// adopt is called when an nsqd registers a name. An ephemeral name then goes with its last nsqd.
func (r *Registry) adopt(n Name) {
	if r.spared.Len() > 0 && n.isEphemeral() {
		r.unspare(n)
	}
}

func (r *Registry) isSpared(n Name) bool {
	_, found := r.spared.Get(n)
	return found
}

// guessSpared derives the spared names from the history, for a registry that has not tracked them.
// In doubt, it spares a durable channel, whose loss would lose messages.
func (r *Registry) guessSpared(records []history.Record) {
	if r.ephemeral == 0 {
		return
	}
	created := make(map[Name]*history.Record)
	for i := range records {
		if rec := &records[i]; rec.Kind == history.TopicCreated || rec.Kind == history.ChannelCreated {
			created[Name{rec.Topic, rec.Channel}] = rec
		}
	}
	for _, t := range r.topics.sorted() {
		for c := range t.channels.all {
			n := Name{t.name, c.name}
			if rec := created[n]; rec == nil || rec.Producer == (history.Producer{}) {
				r.spare(n, false)
			}
		}
	}
}

package fsm

// Fork returns a private registry that starts with the contents of s, and shares each topic with s until an entry
// changes it. The fork's history starts empty, and it does not remember which topics were modified or what earlier
// fingerprints were. s must come from a Registry, and not from With or Over.
func (s *State) Fork() *Registry {
	r := newRegistry()
	r.epoch = epoch{index: s.index, publishedIndex: s.index}
	r.elements = s.forkElements()
	r.start(1, 1)
	return r
}

func (s *State) forkElements() elements {
	// Copying a tree writes to it, and other readers use the trees of s, so copy their headers first.
	topics, producers, spared := *s.topics, *s.producers, *s.spared
	e := elements{
		format:       s.format,
		serial:       s.serial,
		sum:          s.fingerprint,
		counts:       s.counts,
		ephemeral:    s.ephemeral,
		holderBytes:  s.holderBytes,
		topics:       topicSet{byName: make(map[string]*topic, topics.Len()), tree: topics.Copy()},
		producers:    producers.Copy(),
		sessions:     make(map[SessionKey]*liveSession),
		cohorts:      make(map[*cohort]*cohortState),
		replicas:     s.Replicas(),
		drained:      s.drained,
		spared:       spared.Copy(),
		pauses:       s.pauses,
		lastTopics:   s.lastTopics,
		deletedNames: s.deletedNames.fork(),
	}
	e.sessionsModified = s.sessionsModified
	e.declarations, e.factsModified = s.declarations, s.factsModified
	e.listed.topics, e.listed.nodes = s.allTopics.modifiedIndex, s.allNodes.modifiedIndex
	for p := range s.producers.Scan {
		for _, o := range p.sessions {
			e.sessions[o.key] = &liveSession{session: o}
			e.addMember(o.identity)
		}
	}
	for name, t := range s.topics.Scan {
		e.topics.byName[name] = t
		for _, h := range t.holders.sortedHolders() {
			state := e.cohorts[h.cohort]
			state.topics = append(state.topics, name)
			state.topicCount++
		}
	}
	return e
}

package fsm

// Name identifies a channel of a topic, or the topic itself if Channel is empty.
type Name struct {
	Topic   string
	Channel string
}

// stamp identifies the log entry that created a topic or channel, or the last entry that removed a
// session's registration of it. A stamp is only the low 32 bits of the entry's index, so that it
// fits into the padding of the topic and channel structs. Stamps are neither hashed nor stored in
// snapshots, so they are 0 after a Restore.
type stamp uint32

// Vacancy is one uninterrupted period during which an ephemeral topic or channel is not registered
// by any session. If a session registers and unregisters the name between two States, the two
// States report different Vacancy values for it.
type Vacancy struct {
	Name
	since stamp
}

// Vacancies calls yield, in name order, for every ephemeral topic and channel that no session has
// registered. Even an orphaned or inactive session counts as having registered a name. An ephemeral
// topic that was unregistered is included as long as it has leftover channels. Vacancies scans all
// topics.
func (s *State) Vacancies(yield func(Vacancy) bool) {
	s.topics.Scan(func(name string, t *topic) bool {
		if t.holders.empty() && IsEphemeral(name) && !yield(Vacancy{Name{Topic: name}, t.released}) {
			return false
		}
		for _, c := range t.channels {
			if c.holders.empty() && IsEphemeral(c.name) && !yield(Vacancy{Name{name, c.name}, c.released}) {
				return false
			}
		}
		return true
	})
}

// UnheldChannels calls yield, in name order, for every channel whose topic is registered by some
// nsqd while the channel itself is registered by none. Ephemeral channels are skipped. A channel in
// this state was either deleted on the nsqds, or created in the registry after the nsqds had
// created the topic. Any nsqd that creates the topic from now on also creates the channel. Even an
// orphaned or inactive session counts as having registered a name. UnheldChannels scans all topics.
func (s *State) UnheldChannels(yield func(Name) bool) {
	s.topics.Scan(func(name string, t *topic) bool {
		if t.holders.empty() {
			return true
		}
		for _, c := range t.channels {
			if c.holders.empty() && !IsEphemeral(c.name) && !yield(Name{name, c.name}) {
				return false
			}
		}
		return true
	})
}

package fsm

import "iter"

// CrowdedTopics yields, in name order, the topics that have more than the given number of durable
// channels, each with its number. It scans all topics.
func (s *State) CrowdedTopics(most int) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		for t := range s.existingTopics(nil) {
			if t.channels.len() <= most {
				continue
			}
			durable := 0
			for c := range t.channels.all {
				if !IsEphemeral(c.name) {
					durable++
				}
			}
			if durable > most && !yield(t.name, durable) {
				return
			}
		}
	}
}

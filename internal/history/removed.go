package history

import (
	"cmp"
	"slices"
)

// MaxRemovedBytes bounds the total size of Record.Removed in a Log. It holds the names of 100,000
// topics with a few channels each.
const MaxRemovedBytes = 16 << 20

// TrimRemoved clears Record.Removed in the oldest records until the rest fits in the given bytes.
func (l *Log) TrimRemoved(limit int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trimRemoved(limit)
}

func (l *Log) trimRemoved(limit int) {
	if l.removedBytes <= limit {
		return
	}
	var deletions []*numbered
	for _, kind := range []Kind{TopicDeleted, ChannelDeleted} {
		deletions = l.routine[kind].find(&Filter{}, l.rings[kind].find(&Filter{}, deletions))
	}
	slices.SortFunc(deletions, func(a, b *numbered) int { return cmp.Compare(a.number, b.number) })
	for _, r := range deletions {
		if l.removedBytes <= limit {
			return
		}
		l.removedBytes -= len(r.Removed)
		r.Removed = ""
	}
}

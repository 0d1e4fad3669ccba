package views

import (
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/history"
)

func (b *builder) topicList() *TopicList {
	deleted := b.deletedTopics()
	list := &TopicList{Counts: b.topicCounts(deleted)}
	switch b.filter {
	case filterDeleted:
		list.Topics = pageOf(deletedTopicColumns.sorted(deleted, b.order), b.from, fullPage)
	case filterTombstoned:
		list.Topics = pageAcross(b.from, fullPage, func(skip, limit int) ([]Topic, int) {
			return b.summarize(b.findSorted(fsm.Search{
				Text:    b.text,
				Skip:    skip,
				Limit:   limit,
				Visible: func(topic string) bool { return b.State.HasTombstone(topic) && b.mayRead(topic) },
			}, false))
		}, nil)
	default:
		list.Topics = pageAcross(b.from, fullPage, b.findTopics(b.filter == filterIdle), nil)
	}
	return list
}

func (b *builder) topicCounts(deleted []Topic) TopicCounts {
	_, all := b.findTopics(false)(0, 0)
	_, idle := b.findTopics(true)(0, 0)
	return TopicCounts{
		All:         all,
		Idle:        idle,
		Tombstoned:  b.countTombstoned(),
		Deleted:     len(deleted),
		MoreDeleted: b.State.HistoryMayLack(&history.Record{Kind: history.TopicDeleted}),
	}
}

// findTopics returns a finder for the existing topics that match the search. If idle is true, the
// finder returns only topics that no nsqd has registered.
func (b *builder) findTopics(idle bool) finder[Topic] {
	return func(skip, limit int) ([]Topic, int) {
		search := fsm.Search{Text: b.text, Skip: skip, Limit: limit, Visible: b.Visible}
		return b.summarize(b.findSorted(search, idle))
	}
}

// findSorted is like State.FindTopics, but pages through the topics in the requested order.
func (b *builder) findSorted(search fsm.Search, idle bool) ([]fsm.TopicRow, int) {
	if b.order == (order{}) || b.order == (order{column: "name"}) || search.Limit == 0 {
		return b.State.FindTopics(search, idle)
	}
	return sortedPage(b.State.TopicRows(search, idle), topicColumns.comparison(b.order), search.Skip, search.Limit)
}

// summarize converts the result of State.FindTopics.
func (b *builder) summarize(rows []fsm.TopicRow, found int) ([]Topic, int) {
	topics := make([]Topic, len(rows))
	for i, row := range rows {
		topics[i] = Topic{
			Name:       row.Topic,
			Channels:   namesOf(b.State.ChannelNames(row.Topic)),
			Listed:     row.Producers,
			Tombstoned: row.Hidden,
		}
	}
	return topics, found
}

// countTombstoned returns the number of topics that match the search and have a tombstone.
func (b *builder) countTombstoned() (topics int) {
	previous := ""
	for e := range b.State.Tombstones {
		if e.Topic != previous && b.matches(e.Topic) && b.mayRead(e.Topic) {
			topics++
		}
		previous = e.Topic
	}
	return topics
}

// deletedTopics returns the topics that match the search and no longer exist, the most recently
// deleted first.
func (b *builder) deletedTopics() []Topic {
	var topics []Topic
	seen := map[string]bool{history.AllTopics: true}
	records := b.State.History(history.Filter{Kind: history.TopicDeleted, Visible: b.Visible})
	for _, r := range slices.Backward(records) {
		if exists, _, _ := b.State.Size(r.Topic, ""); !exists && !seen[r.Topic] && b.matches(r.Topic) {
			seen[r.Topic] = true
			topics = append(topics, Topic{Name: r.Topic, Channels: namesOf(nil), Deleted: eventOf(&r)})
		}
	}
	return topics
}

func (b *builder) topicDetail() *TopicDetail {
	held, exists := b.State.TopicDetail(b.topic)
	detail := &TopicDetail{
		Name:     b.topic,
		Exists:   exists,
		Similar:  []string{},
		Channels: pageOf(channelColumns.sorted(b.channelsOf(held), b.channelsOrder), b.channelsFrom, shortPage),
		Nsqds:    b.nsqdsOfTopic(held),
		History:  b.findEvents(0, shortPage, order{}, func(e *Event) bool { return e.concerns(b.topic) }),
	}
	if !exists {
		detail.Similar = b.similarTopics()
		// Report a deletion only if the history mentions this topic. Otherwise a deletion of all
		// topics would be reported for a topic that may never have existed.
		if slices.ContainsFunc(b.past().events, func(e *Event) bool { return e.Topic == b.topic }) {
			detail.Deleted = b.deletions().latestFor(b.topic)
		}
	}
	return detail
}

// deletions holds the newest deletion of each topic, and the newest deletion that covered all
// topics.
type deletions map[string]*Event

func (b *builder) deletions() deletions {
	d := make(deletions)
	for _, e := range b.past().events {
		if e.Kind == history.TopicDeleted && d[e.Topic] == nil {
			d[e.Topic] = e
		}
	}
	return d
}

// latestFor returns the newest deletion that affected a topic, or nil.
func (d deletions) latestFor(topic string) *Event { return newer(d[topic], d[history.AllTopics]) }

// similarTopics returns the first few topics whose names differ from the requested name by a typo.
func (b *builder) similarTopics() []string {
	wanted := strings.ToLower(b.topic)
	rows, _ := b.State.FindTopics(fsm.Search{
		Limit:   firstNames,
		Visible: func(topic string) bool { return isTypo(wanted, strings.ToLower(topic)) && b.mayRead(topic) },
	}, false)
	names := make([]string, len(rows))
	for i, row := range rows {
		names[i] = row.Topic
	}
	return names
}

// isTypo reports whether two names differ in at most two adjacent characters, and have more
// matching characters than differing ones. Unlike an edit distance, this test is fast enough to
// apply to every topic.
func isTypo(a, b string) bool {
	common := 0
	for ; a != "" && b != "" && a[0] == b[0]; common++ {
		a, b = a[1:], b[1:]
	}
	for ; a != "" && b != "" && a[len(a)-1] == b[len(b)-1]; common++ {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	different := max(len(a), len(b))
	return different <= 2 && common > different
}

package views

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/history"
)

// filter narrows the main list of a view.
type filter string

const (
	filterNone       filter = ""
	filterIdle       filter = "idle"
	filterTombstoned filter = "tombstoned"
	filterDeleted    filter = "deleted"
	filterListed     filter = "listed"
	filterMissing    filter = "missing"
	filterOnline     filter = "online"
	filterImpaired   filter = "impaired"
	filterDrained    filter = "drained"
	filterGone       filter = "gone"
	filterOffline    filter = "offline"
	filterFormer     filter = "former"
	filterUnlisted   filter = "unlisted"
)

// viewSpec describes one value of the view parameter.
type viewSpec struct {
	requires string // a parameter that must not be empty, if any
	filters  []filter
	sorts    []string // the columns of the main list
	build    func(*builder, *Views)
}

var viewsByName = map[string]viewSpec{
	"dashboard": {
		build: func(b *builder, v *Views) { v.Dashboard = b.dashboard() },
	},
	"topics": {
		filters: []filter{filterIdle, filterTombstoned, filterDeleted},
		sorts:   topicColumns.names(),
		build:   func(b *builder, v *Views) { v.TopicList = b.topicList() },
	},
	"topic": {
		requires: "topic",
		filters:  []filter{filterListed, filterMissing},
		sorts:    registrationColumns.names(),
		build:    func(b *builder, v *Views) { v.Topic = b.topicDetail() },
	},
	"nsqds": {
		filters: []filter{filterOnline, filterImpaired, filterDrained, filterGone, filterOffline, filterFormer},
		sorts:   nsqdColumns.names(),
		build:   func(b *builder, v *Views) { v.NsqdList = b.nsqdList() },
	},
	"nsqd": {
		requires: "nsqd",
		filters:  []filter{filterListed, filterMissing},
		sorts:    registrationColumns.names(),
		build:    func(b *builder, v *Views) { v.Nsqd = b.nsqdDetail() },
	},
	"history": {
		filters: []filter{filterUnlisted},
		sorts:   eventColumns.names(),
		build:   func(b *builder, v *Views) { v.History = b.history() },
	},
	"search": {
		build: func(b *builder, v *Views) { v.Search = b.search() },
	},
}

// Query is a valid request for a view. Create it with ParseQuery.
type Query struct {
	view  viewSpec
	topic string
	nsqd  string
	// text is the search text, converted to lower case.
	text          string
	filter        filter
	kinds         []history.Kind
	since         time.Time
	until         time.Time
	upTo          uint64
	from          int
	channelsFrom  int
	order         order
	channelsOrder order
}

// ParseQuery validates the parameters of a request, which need not ask for a view. getParam returns
// the value of a parameter, or "" if it is missing. The error is meant for the client.
func ParseQuery(getParam func(name string) string) (Query, error) {
	p := parser{get: getParam}
	name := p.get("view")
	if name == "" {
		return Query{}, nil // The other parameters apply only to views.
	}
	v, known := viewsByName[name]
	q := Query{
		view:          v,
		topic:         p.get("topic"),
		nsqd:          p.get("nsqd"),
		text:          strings.ToLower(strings.TrimSpace(p.get("q"))),
		filter:        filter(p.get("filter")),
		kinds:         p.kinds(p.get("kind")),
		since:         p.time(p.get("since")),
		until:         p.time(p.get("until")),
		upTo:          p.number(p.get("upto"), 64),
		from:          int(p.number(p.get("from"), 30)),
		channelsFrom:  int(p.number(p.get("channels_from"), 30)),
		order:         p.order(p.get("sort"), v.sorts),
		channelsOrder: p.order(p.get("channels_sort"), channelColumns.names()),
	}
	switch {
	case !known:
		return Query{}, fmt.Errorf("unknown view %q", name)
	case v.requires != "" && getParam(v.requires) == "":
		return Query{}, fmt.Errorf("the %s view requires the %s parameter", name, v.requires)
	case q.filter != filterNone && !slices.Contains(v.filters, q.filter):
		return Query{}, fmt.Errorf("this view has no filter %q", q.filter)
	}
	return q, p.err
}

// HasView reports whether the request asks for a view.
func (q *Query) HasView() bool { return q.view.build != nil }

// matches reports whether any of the fields contains the search text, ignoring case.
func (q *Query) matches(fields ...string) bool {
	return q.text == "" || slices.ContainsFunc(fields, func(field string) bool {
		return strings.Contains(strings.ToLower(field), q.text)
	})
}

// parser parses optional parameters, and keeps the last error.
type parser struct {
	get func(name string) string
	err error
}

func (p *parser) number(text string, bits int) uint64 {
	n, err := strconv.ParseUint(text, 10, bits)
	if err != nil && text != "" {
		p.err = fmt.Errorf("%q is not a number from 0 to %d", text, ^uint64(0)>>(64-bits))
	}
	return n
}

// order parses the name of a column, with a leading minus sign for descending order.
func (p *parser) order(text string, columns []string) order {
	column, descending := strings.CutPrefix(text, "-")
	if text != "" && !slices.Contains(columns, column) {
		p.err = fmt.Errorf("this list cannot be sorted by %q", column)
	}
	return order{column, descending}
}

func (p *parser) time(text string) time.Time {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil && text != "" {
		p.err = fmt.Errorf("%q is not a time such as 2026-01-31T18:00:00Z", text)
	}
	return t
}

func (p *parser) kinds(list string) (kinds []history.Kind) {
	for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		kind, known := history.ParseKind(text)
		if !known {
			p.err = fmt.Errorf("unknown kind %q", text)
		}
		if !slices.Contains(kinds, kind) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

package diag

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// Replica is a placeholder in the text of a Condition. It stands for the name of the reporting
// replica.
const Replica = "{replica}"

const (
	// maxConditionText is the length in bytes to which a condition's texts are truncated. Its advice
	// gets more, because the commands in it include paths.
	maxConditionText   = 600
	maxConditionAdvice = 2 * maxConditionText
	// maxConditionsSize bounds the JSON of one replica's conditions. A response between replicas is
	// limited to 64 KiB, and may have to relay the reports of all other replicas.
	maxConditionsSize = 4 << 10
)

// Condition is a fault that only one replica can observe. The condition travels in that replica's
// Report and becomes a finding on every replica. It carries its own text, so that an older release
// can display a kind that it does not know. The text must not contain secrets or topic names,
// and may name files only if the audience of its kind is restricted.
type Condition struct {
	Kind string `json:"kind"`
	// Severity defaults to that of the kind.
	Severity api.Severity `json:"severity"`
	// Subject distinguishes conditions of one kind on one replica, for example by file. Subject may
	// be empty.
	Subject string `json:"subject,omitempty"`

	// What, Why and Do are the text of the finding, and may contain the Replica placeholder. The
	// What field names the fault in a few words, and any details follow after a colon.
	What string `json:"what"`
	Why  string `json:"why"`
	Do   string `json:"do"`

	// RootCause marks a condition that explains other symptoms. Such a condition suppresses the
	// generic findings about a replica that is not ready, is behind or cannot commit.
	RootCause bool `json:"root_cause,omitempty"`
}

// Conditions holds the active conditions of one replica. The zero value is empty, and a nil
// *Conditions discards everything. It is safe for concurrent use and never blocks on I/O.
type Conditions struct {
	mu     sync.Mutex
	active map[conditionKey]activeCondition
}

type conditionKey struct{ kind, subject string }

type activeCondition struct {
	Condition
	// expires is zero for a condition that lasts until it is cleared.
	expires time.Time
}

// Set raises a condition until Clear is called. The new condition replaces any that has the same
// kind and subject.
func (c *Conditions) Set(condition Condition) { c.put(condition, time.Time{}) }

// SetFor raises a condition that expires after ttl unless it is set again.
func (c *Conditions) SetFor(condition Condition, ttl time.Duration) {
	c.put(condition, time.Now().Add(ttl))
}

func (c *Conditions) put(condition Condition, expires time.Time) {
	if c == nil {
		return
	}
	condition.Severity = cmp.Or(condition.Severity, DefaultSeverity(api.Finding{Kind: condition.Kind}))
	for _, text := range []*string{&condition.What, &condition.Why} {
		*text = Truncate(*text, maxConditionText)
	}
	condition.Do = truncateAdvice(condition.Do)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.active == nil {
		c.active = make(map[conditionKey]activeCondition)
	}
	c.active[conditionKey{condition.Kind, condition.Subject}] = activeCondition{condition, expires}
}

// truncateAdvice never leaves a part of a command, which could do harm if it were pasted.
func truncateAdvice(advice string) string {
	short := Truncate(advice, maxConditionAdvice)
	if short != advice && strings.Count(short, "`")%2 == 1 {
		return short[:strings.LastIndexByte(short, '`')] + "…"
	}
	return short
}

// Clear removes a condition, if it is active.
func (c *Conditions) Clear(kind, subject string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.active, conditionKey{kind, subject})
}

// Active returns the active conditions, the most severe first, omitting any that do not fit
// in a Report.
func (c *Conditions) Active() []Condition {
	if c == nil {
		return nil
	}
	all := c.unexpired(time.Now())
	slices.SortFunc(all, func(a, b Condition) int {
		return cmp.Or(
			cmp.Compare(b.Severity.Level(), a.Severity.Level()),
			strings.Compare(a.Kind, b.Kind),
			strings.Compare(a.Subject, b.Subject),
		)
	})
	var fitting []Condition
	room := maxConditionsSize
	for _, condition := range all {
		encoded, _ := json.Marshal(condition) // Strings and booleans always encode.
		if len(encoded) <= room {
			room -= len(encoded)
			fitting = append(fitting, condition)
		}
	}
	return fitting
}

func (c *Conditions) unexpired(now time.Time) []Condition {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.active, func(_ conditionKey, a activeCondition) bool {
		return !a.expires.IsZero() && !now.Before(a.expires)
	})
	var all []Condition
	for _, a := range c.active {
		all = append(all, a.Condition)
	}
	return all
}

// IsAboutLinkTo reports whether the condition says that the leader's entries do not reach a member. That member
// is then the one that cannot be counted on.
func (c Condition) IsAboutLinkTo(m api.Member) bool {
	return c.Kind == ReplicationStalled && c.Subject != "" && c.Subject == m.ID
}

package harness

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Ledger records which names must exist in the end, and which may, as "topic" or "topic channel". Names that nsqds
// register stay when the nsqds leave.
type Ledger struct {
	Mu         sync.Mutex
	Must, may  map[string]bool
	uncertain  map[string]bool // names with a change whose result is unknown: it may be made at any time
	unexpected error           // the last answer that an nsqd must not get
}

func NewLedger() *Ledger {
	return &Ledger{Must: map[string]bool{}, may: map[string]bool{}, uncertain: map[string]bool{}}
}

// Attempted is called before a request for a name.
func (l *Ledger) Attempted(name string) {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	topic, _, _ := strings.Cut(name, " ")
	l.may[topic] = true
	l.may[name] = true
}

// Acknowledged is called after an answer that promises the name.
func (l *Ledger) Acknowledged(name string) {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	topic, _, _ := strings.Cut(name, " ")
	l.Must[topic] = true
	l.Must[name] = !l.uncertain[name]
}

// Create requests a name. No other client creates or deletes it meanwhile.
func (l *Ledger) Create(name string, ask func() error) {
	l.Attempted(name)
	if err := ask(); err != nil {
		l.markUncertain(name)
		return
	}
	l.Acknowledged(name)
}

// Delete requests that the name is deleted.
func (l *Ledger) Delete(name string, ask func() error) {
	if err := ask(); err != nil {
		l.markUncertain(name)
		return
	}
	l.Mu.Lock()
	defer l.Mu.Unlock()
	l.Must[name] = false
	l.may[name] = l.uncertain[name]
}

func (l *Ledger) markUncertain(name string) {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	l.uncertain[name] = true
	l.Must[name] = false
}

// Fail records an error that makes compare fail.
func (l *Ledger) Fail(err error) {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	l.unexpected = err
}

// Compare returns nil when got has the expected channels of the topic, once each. With "" it compares the topics.
func (l *Ledger) Compare(topic string, got []string) error {
	l.Mu.Lock()
	defer l.Mu.Unlock()
	if l.unexpected != nil {
		return l.unexpected
	}
	full := func(name string) string { return strings.TrimPrefix(topic+" "+name, " ") }
	for i, name := range got {
		if !l.may[full(name)] || slices.Contains(got[:i], name) {
			return fmt.Errorf("%q is listed, and should not be or not again, in %v", full(name), got)
		}
	}
	for name, must := range l.Must {
		parent, child, isChannel := strings.Cut(name, " ")
		if !isChannel {
			parent, child = "", name
		}
		if must && parent == topic && !slices.Contains(got, child) {
			return fmt.Errorf("%q is not listed, in %v", name, got)
		}
	}
	return nil
}

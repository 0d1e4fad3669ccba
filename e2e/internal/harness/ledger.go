package harness

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Ledger tracks the clients' requests and responses to determine which names must exist at the end
// of a test, and which names may exist. A name is "topic" or "topic channel". Names that nsqds
// register remain when the nsqds leave. A Ledger is safe for concurrent use.
type Ledger struct {
	mu        sync.Mutex
	must, may map[string]bool
	// uncertainNames holds each name for which the outcome of a change is unknown. Such a change
	// may take effect at any later time.
	uncertainNames map[string]bool
	// unexpected is the last error passed to Fail.
	unexpected error
}

// NewLedger returns an empty ledger.
func NewLedger() *Ledger {
	return &Ledger{must: map[string]bool{}, may: map[string]bool{}, uncertainNames: map[string]bool{}}
}

// Attempted records that a request for the name is about to be sent. From then on, the name may
// exist.
func (l *Ledger) Attempted(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	topic, _, _ := strings.Cut(name, " ")
	l.may[topic] = true
	l.may[name] = true
}

// Acknowledged records that the creation of the name has been acknowledged. From then on, the name
// must exist.
func (l *Ledger) Acknowledged(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	topic, _, _ := strings.Cut(name, " ")
	l.must[topic] = true
	l.must[name] = !l.uncertainNames[name]
}

// Create runs the given function, which must request the creation of the name, and records the
// outcome. No other client may create or delete the name concurrently.
func (l *Ledger) Create(name string, ask func() error) {
	l.Attempted(name)
	if err := ask(); err != nil {
		l.markUncertain(name)
		return
	}
	l.Acknowledged(name)
}

// Delete runs the given function, which must request the deletion of the name, and records the
// outcome.
func (l *Ledger) Delete(name string, ask func() error) {
	if err := ask(); err != nil {
		l.markUncertain(name)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.must[name] = false
	l.may[name] = l.uncertainNames[name]
}

func (l *Ledger) markUncertain(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.uncertainNames[name] = true
	l.must[name] = false
}

// Len returns the number of names for which a request has completed, successfully or not.
func (l *Ledger) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.must)
}

// Fail records an error that Compare will return.
func (l *Ledger) Fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unexpected = err
}

// Compare checks a topic's list of channels against the ledger, and rejects duplicates. If topic is
// empty, Compare checks a list of topics instead.
func (l *Ledger) Compare(topic string, got []string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unexpected != nil {
		return l.unexpected
	}
	full := func(name string) string { return strings.TrimPrefix(topic+" "+name, " ") }
	for i, name := range got {
		if !l.may[full(name)] || slices.Contains(got[:i], name) {
			return fmt.Errorf("%q is unexpected or listed twice in %v", full(name), got)
		}
	}
	for name, must := range l.must {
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

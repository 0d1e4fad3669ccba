// Package counters counts rare events, such as what a replica refuses. Package metrics shows them
// to Prometheus. This one does not depend on Prometheus, because lookupctl imports some of its
// users.
package counters

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// Family is a kind of event. Its counters differ in the values of its labels.
type Family struct {
	Name   string
	Help   string
	Labels [2]string   // "" for none
	Known  [][2]string // values of the labels that are shown even before the first event
}

// The families.
var (
	// Limits has the flag that sets the limit.
	Limits = &Family{"raftlookupd_limit_rejections_total",
		"Connections, requests and changes that were refused by a limit.",
		[2]string{"listener", "limit"},
		[][2]string{{"tcp", "allow-nsqd"}, {"tcp", "max-connections"}, {"tcp", "max-connections-per-address"},
			{"tcp", "max-topics"}, {"tcp", "max-channels-per-topic"}, {"tcp", "max-registrations-per-nsqd"},
			{"http", "max-connections"},
			{"http", "max-connections-per-address"}, {"http", "max-topics"},
			{"http", "max-channels-per-topic"}, {"http", "max-watches"}}}
	// Handshakes has the reason of certs.FlagNames.Explain, or the rule that demands TLS or a PROXY header.
	Handshakes = &Family{"raftlookupd_tls_handshake_failures_total",
		"Connections that were closed during the TLS handshake, or for the lack of one.",
		[2]string{"listener", "reason"},
		[][2]string{{"tcp", "certificate"}, {"http", "certificate"}, {"cluster", "certificate"}}}
	Reloads = &Family{"raftlookupd_tls_reloads_total",
		"Attempts to use changed certificate files; a failed one is repeated every five seconds.",
		[2]string{"result"}, [][2]string{{"ok"}, {"failed"}}}
	Auth = &Family{"raftlookupd_auth_requests_total", "Requests that were checked against the auth file.",
		[2]string{"listener", "result"},
		[][2]string{{"http", "allowed"}, {"http", "invalid_token"}, {"http", "unauthorized"}, {"http", "forbidden"}}}
	Channels = &Family{"raftlookupd_nsqds_without_channels_total",
		"Times when an nsqd did not get the channels of a new topic.",
		[2]string{"reason"}, [][2]string{{"tls"}, {"permission"}}}
)

// Families returns all families.
func Families() []*Family { return []*Family{Limits, Handshakes, Reloads, Auth, Channels} }

// Value is one counter.
type Value struct {
	*Family
	Values [2]string // of the labels
	Count  uint64
}

// key identifies a counter.
type key struct {
	family *Family
	values [2]string
}

// Set holds the counters of a replica. The zero value is ready, and a nil one counts nothing. Its
// methods may be called from any goroutine.
type Set struct{ all sync.Map } // from key to *atomic.Uint64

// Add counts one event. There must be as many values as the family has labels. Each must be one of
// few, because every new one makes a counter that stays.
func (s *Set) Add(f *Family, values ...string) {
	if s == nil {
		return
	}
	k := key{family: f}
	copy(k.values[:], values)
	counter, known := s.all.Load(k)
	if !known {
		counter, _ = s.all.LoadOrStore(k, new(atomic.Uint64))
	}
	counter.(*atomic.Uint64).Add(1)
}

// List returns all counters that are not 0, sorted by name and labels.
func (s *Set) List() []Value {
	var all []Value
	s.all.Range(func(k, counter any) bool {
		all = append(all, Value{k.(key).family, k.(key).values, counter.(*atomic.Uint64).Load()})
		return true
	})
	slices.SortFunc(all, func(a, b Value) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), slices.Compare(a.Values[:], b.Values[:]))
	})
	return all
}

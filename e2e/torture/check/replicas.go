package check

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

// fingerprints finds replicas with different registries at the same index of a cluster's log.
func fingerprints(run *history.Run) []Violation {
	type place struct {
		cluster string
		index   uint64
	}
	first := map[place]history.Status{}
	var found []Violation
	for _, s := range run.Statuses {
		at := place{s.Cluster, s.Index}
		other, seen := first[at]
		switch {
		case s.Fingerprint == "" || s.Cluster == "":
		case !seen:
			first[at] = s
		case other.Fingerprint != s.Fingerprint:
			found = append(found, Violation{"i3", s.At, fmt.Sprintf("at index %d %s has fingerprint %s, and %s has %s",
				s.Index, other.Replica, other.Fingerprint, s.Replica, s.Fingerprint)})
		}
		if s.Divergences > 0 {
			found = append(found,
				Violation{"i3", s.At, fmt.Sprintf("%s counts %d divergences", s.Replica, s.Divergences)})
		}
	}
	return found
}

// leaders finds terms with two leaders.
func leaders(run *history.Run) []Violation {
	type place struct {
		cluster string
		term    uint64
	}
	led := map[place]string{}
	var found []Violation
	for _, s := range run.Statuses {
		if s.Role != "leader" {
			continue
		}
		at := place{s.Cluster, s.Term}
		if other, known := led[at]; known && other != s.Replica {
			found = append(found,
				Violation{"i9", s.At, fmt.Sprintf("%s and %s led in term %d", other, s.Replica, s.Term)})
		}
		led[at] = s.Replica
	}
	return found
}

// members compares the members that each replica knew at the end with those that existed. A replica that was removed,
// or has lost its data, is no member any more.
func members(run *history.Run) []Violation {
	final := slices.DeleteFunc(slices.Clone(run.Statuses), func(s history.Status) bool { return !s.Final })
	var there []string
	for _, s := range final {
		there = append(there, s.ID)
	}
	slices.Sort(there)
	var found []Violation
	for _, s := range final {
		if known := slices.Sorted(slices.Values(s.Members)); !slices.Equal(known, there) {
			found = append(found, Violation{"i15", s.At,
				fmt.Sprintf("%s knows the members %v, and there are %v", s.Replica, known, there)})
		}
	}
	return found
}

// recoveries finds faults after whose end, or during which, no change was committed for too long.
func recoveries(run *history.Run) []Violation {
	const (
		bound    = 5 * time.Second
		handOver = 10 * time.Second // for the end of a sick leader, and an election
		rejoin   = 20 * time.Second // for a replica without data to join in place of the old one
	)
	var found []Violation
	for _, r := range run.Recoveries {
		within, when := bound, "after healing, changes at all replicas"
		switch {
		case r.Votes:
			within, when = rejoin, "after a replica had lost its data, the votes of all"
		case r.Broken != "":
			within, when = handOver, "with a fault ("+r.Broken+"), changes at the other replicas"
		}
		if r.Error != "" || r.Took > within {
			found = append(found,
				Violation{"i11", r.Start, fmt.Sprintf("%s took %.1f s %s", when, r.Took.Seconds(), r.Error)})
		}
	}
	return found
}

// repairs finds operations of f10 and f19 that the cluster did not complete in time, although nothing else was broken.
func repairs(run *history.Run) []Violation {
	const bound = 20 * time.Second
	var found []Violation
	for _, f := range run.Faults {
		if f.Mending == 0 {
			continue
		}
		if took := longestWhile(run, f.Mending, f.End, func(near []history.Fault) bool {
			return len(near) == 1
		}); took > bound {
			found = append(found,
				Violation{"i11", f.End, fmt.Sprintf("%q took %.1f s without another fault", f.What, took.Seconds())})
		}
	}
	return found
}

// health finds lines that no log may contain, and processes that grew without bound.
func health(run *history.Run) []Violation {
	var found []Violation
	for _, n := range run.Noises {
		if !n.Secret {
			found = append(found, Violation{"i13", 0, n.Replica + " wrote: " + n.Line})
		}
	}
	return append(found, growths(run)...)
}

// deliveries finds messages that a channel did not get.
func deliveries(run *history.Run) []Violation {
	var found []Violation
	for _, d := range run.Deliveries {
		if len(d.Missing) > 0 {
			found = append(found,
				Violation{"i14", 0, fmt.Sprintf("channel %s of topic %s lacks %d of %d messages, among them %s",
					d.Channel, d.Topic, len(d.Missing), d.Published, d.Missing[0])})
		}
	}
	return found
}

// patience finds commands of nsqds that were neither answered nor refused in time, while their replica ran and could be
// reached.
func patience(run *history.Run) []Violation {
	const bound = time.Second // nsqd's own (nsqio/nsq, nsqd/lookup_peer.go)
	slow := map[string]history.Command{}
	for _, c := range run.Commands {
		if c.Failure != "timeout" && c.End-c.Start <= bound || touched(run, c.Replica, c.Start, c.End) ||
			stalled(run, c.Start, c.End) {
			continue
		}
		if known, seen := slow[c.Replica]; !seen || c.Start < known.Start {
			slow[c.Replica] = c
		}
	}
	var found []Violation
	for _, replica := range slices.Sorted(maps.Keys(slow)) {
		c := slow[replica]
		found = append(found, Violation{"i12", c.Start,
			fmt.Sprintf("%s did not answer %q of %s within %v", replica, c.Text, c.Nsqd, bound)})
	}
	return found
}

// stalled reports whether the machine was too busy between two moments to judge by a second.
func stalled(run *history.Run, from, to history.Moment) bool {
	return slices.ContainsFunc(run.Stalls, func(s history.Stall) bool { return s.Start <= to && s.End >= from })
}

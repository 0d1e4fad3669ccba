package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/torture/history"
)

const (
	// grace is the default of -replica-grace, for which an nsqd without a session stays listed.
	grace = 60 * time.Second
	// reconnecting is how long an nsqd takes to have a session again. It notices a lost connection at one PING and
	// connects at the next, 15 s later each.
	reconnecting = 32 * time.Second
	// committing is how long a session takes to be committed.
	committing = 2 * time.Second
	// listedWithin is how long an nsqd may be missing while it reaches a replica that has a majority.
	listedWithin = 16 * time.Second
)

// absences finds live nsqds that a replica did not list. Only faults that left the nsqd without a session for longer
// than the grace excuse that.
func absences(run *history.Run) []Violation {
	replicas := map[string]bool{}
	for _, s := range run.Statuses {
		replicas[s.Replica] = true
	}
	overlays := map[string]bool{} // replicas that list their own nsqds also without a majority
	for _, o := range run.Operations {
		if o.Answer != nil && o.Answer.Overlay {
			overlays[o.Replica] = true
		}
	}
	var found []Violation
	for _, a := range run.Absences {
		byItself := overlays[a.Replica] && slices.Contains(a.Knows, a.Replica)
		served := func(near []history.Fault) bool {
			return served(a, replicas, near) || byItself && !anyTouches(near, a.Replica) && !anyTouches(near, a.Nsqd)
		}
		session, within := withinGrace(run, a, served), listedWithin
		if a.Shared {
			session, within = steady(run, a, replicas), reconnecting
		}
		reached := longestWhile(run, a.Start, a.Start+a.Length, func(near []history.Fault) bool {
			return served(near) && !anyTouches(near, a.Replica)
		})
		why := "though it had a session within the last minute"
		if !session {
			why = fmt.Sprintf("and for %.1f s nothing kept it from a session", reached.Seconds())
		}
		if session || reached > within {
			found = append(found, Violation{"i6", a.Start, fmt.Sprintf("%s was missing from %s of %s for %.2f s, %s",
				a.Nsqd, a.Listing, a.Replica, a.Length.Seconds(), why)})
		}
	}
	return found
}

// withinGrace reports whether an nsqd must have had a committed session at one of its replicas within the grace before
// the absence. A fault ends a session when it begins.
func withinGrace(run *history.Run, a history.Absence, served func([]history.Fault) bool) bool {
	moments := []history.Moment{a.Start}
	for _, f := range run.Faults {
		if a.Start-grace < f.Start && f.Start < a.Start {
			moments = append(moments, f.Start)
		}
	}
	return slices.ContainsFunc(a.Knows, func(replica string) bool {
		reached := func(near []history.Fault) bool { return !anyTouches(near, replica) && !anyTouches(near, a.Nsqd) }
		return slices.ContainsFunc(moments, func(at history.Moment) bool {
			return longestWhile(run, at-reconnecting, at, reached) == reconnecting &&
				longestWhile(run, at-committing, at, served) == committing
		})
	})
}

// steady reports whether an nsqd had one session up to its absence. The grace does not count if another nsqd has its
// broadcast address, because a REGISTER of that one replaces its orphans.
func steady(run *history.Run, a history.Absence, replicas map[string]bool) bool {
	return slices.ContainsFunc(a.Knows, func(replica string) bool {
		a.Knows = []string{replica}
		return longestWhile(run, a.Start-reconnecting, a.Start, func(near []history.Fault) bool {
			return served(a, replicas, near)
		}) >= reconnecting
	})
}

// served reports whether an nsqd reaches a replica of a majority that no fault touches. A replica that joins may be
// down.
func served(a history.Absence, replicas map[string]bool, near []history.Fault) bool {
	whole, voters, reached := 0, len(replicas), false
	if slices.ContainsFunc(near, func(f history.Fault) bool { return f.Joins }) {
		voters++
	}
	for replica := range replicas {
		if !anyTouches(near, replica) {
			whole++
			reached = reached || slices.Contains(a.Knows, replica)
		}
	}
	return reached && whole > voters/2 && !anyTouches(near, a.Nsqd)
}

package check

import (
	"fmt"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

const (
	// grace is the default of -replica-grace: how long an nsqd without a session stays listed.
	grace = 60 * time.Second
	// reconnecting is how long an nsqd needs to get a new session. The nsqd notices the lost
	// connection at one PING and reconnects at the next, and PINGs are 15 s apart.
	reconnecting = 32 * time.Second
	// committing is how long it takes to commit a session.
	committing = 2 * time.Second
	// listedWithin is how long an nsqd may stay unlisted once it can reach a replica that has a
	// quorum.
	listedWithin = 16 * time.Second
	// slowOpening is how long a replica may serve without its stored registry if its disk is slow.
	slowOpening = 8 * time.Second
)

// absences finds live nsqds that were missing from a replica's listing. An absence is allowed only
// if faults kept the nsqd without a session for longer than the grace period, or if the replica has
// lost its data, or has yet to read it from a slow disk, and so knows only the nsqds that have reconnected to it.
func absences(run *history.Run) []Violation {
	replicas := map[string]bool{}
	for _, s := range run.Statuses {
		replicas[s.Replica] = true
	}
	// The overlays set holds the replicas that list their own nsqds even without a quorum.
	overlays := map[string]bool{}
	for _, o := range run.Operations {
		if o.Response != nil && o.Response.Overlay {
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
		if a.BeforeCatchUp && (wiped(run, a.Replica, a.Start) || startsSlowly(run, a)) {
			session = false
		}
		reached := longestWhile(run, a.Start, a.Start+a.Length, func(near []history.Fault) bool {
			return served(near) && !anyTouches(near, a.Replica)
		})
		why := "though it had a session within the last minute"
		if !session {
			why = fmt.Sprintf("though it could have had a session for %.1f s", reached.Seconds())
		}
		if session || reached > within {
			found = append(found, Violation{"i6", a.Start, fmt.Sprintf("%s was missing from %s of %s for %.2f s, %s",
				a.Nsqd, a.Listing, a.Replica, a.Length.Seconds(), why)})
		}
	}
	return found
}

// wiped reports whether the replica may have lost its data before the given moment, and had not
// become a voter again by then.
func wiped(run *history.Run, replica string, at history.Moment) bool {
	return slices.ContainsFunc(run.Faults, func(f history.Fault) bool {
		rejoined := slices.ContainsFunc(run.Recoveries, func(r history.Recovery) bool {
			return r.Votes && f.Start < r.Start && r.Start+r.Took < at
		})
		return f.Wipes && slices.Contains(f.Replicas, replica) && f.Start < at && !rejoined
	})
}

// startsSlowly reports whether an absence began while its replica's disk was slow, and was no longer than it can
// take to open a data path on such a disk. docs/limits.md states this limit as "A slow start".
func startsSlowly(run *history.Run, a history.Absence) bool {
	return a.Length <= slowOpening && slices.ContainsFunc(run.Faults, func(f history.Fault) bool {
		return f.SlowsDisks && slices.Contains(f.Replicas, a.Replica) && f.Start < a.Start && a.Start < f.End
	})
}

// withinGrace reports whether the absence began too early, while the nsqd was still within its
// grace period. It returns true if, at some moment in the grace period before the absence, the
// faults had left the nsqd enough time to connect to one of its replicas and commit a session. A
// fault is assumed to end a session as soon as the fault begins.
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

// steady reports whether the nsqd had an uninterrupted session up to the start of its absence. When
// two nsqds share a broadcast address, a REGISTER by one replaces the orphaned registrations of the
// other. The grace period does not protect such nsqds, so steady is used instead of withinGrace.
func steady(run *history.Run, a history.Absence, replicas map[string]bool) bool {
	return slices.ContainsFunc(a.Knows, func(replica string) bool {
		a.Knows = []string{replica}
		return longestWhile(run, a.Start-reconnecting, a.Start, func(near []history.Fault) bool {
			return served(a, replicas, near)
		}) >= reconnecting
	})
}

// served reports whether, despite the given faults, the nsqd can reach a replica that belongs to an
// unaffected majority. A replica that is joining the cluster is counted as an extra voter and
// assumed to be down.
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

package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// quietInterval is how often a Watcher requests /nodes. It is also the timeout of each long poll on
// /lookup.
const quietInterval = 100 * time.Millisecond

// Watcher polls /nodes and the common topic's /lookup on every replica, and records every period in
// which an expected nsqd is missing. Only 200 and 404 responses count, because a consumer tries the
// next replica after any other status.
type Watcher struct {
	fleet *Fleet
	start time.Time
	stop  func()

	mu sync.Mutex
	// expectedSince holds the time from which each nsqd is expected to be listed.
	expectedSince map[*Nsqd]time.Time
	// endedAt holds the time from which each nsqd is no longer expected.
	endedAt map[*Nsqd]time.Time
	// lastListedAt holds the time when a replica last listed each nsqd.
	lastListedAt map[*Nsqd]time.Time
	gaps         map[place]*gap
	absences     []Absence
	// polls counts the 200 and 404 responses.
	polls int
}

// place is one nsqd's entry in one listing, /lookup or /nodes, of one replica.
type place struct {
	nsqd    *Nsqd
	replica *Replica
	listing string
}

// gap is an ongoing period in which an nsqd is missing from a listing.
type gap struct {
	first, last   time.Time
	beforeCatchUp bool
}

// Absence is a period in which a replica did not list an expected nsqd.
type Absence struct {
	Nsqd, Replica, Listing string
	// After is when the absence began, relative to the watcher's start.
	After time.Duration
	// Length is the time from the first response that omitted the nsqd until a response listed it
	// again.
	Length time.Duration
	// BeforeCatchUp is set if every response that omitted the nsqd came from the view of a replica
	// that had not caught up since its start.
	BeforeCatchUp bool
}

func (a Absence) String() string {
	return fmt.Sprintf("%s missing from %s of %s for %.2f s, from %.2f s on",
		a.Nsqd, a.Listing, a.Replica, a.Length.Seconds(), a.After.Seconds())
}

// Watch starts a watcher that does not expect any nsqds yet.
func (f *Fleet) Watch(ctx context.Context) *Watcher {
	ctx, cancel := context.WithCancel(ctx)
	w := &Watcher{
		fleet:         f,
		start:         time.Now(),
		expectedSince: map[*Nsqd]time.Time{},
		endedAt:       map[*Nsqd]time.Time{},
		lastListedAt:  map[*Nsqd]time.Time{},
		gaps:          map[place]*gap{},
	}
	var all sync.WaitGroup
	for _, r := range f.Replicas {
		all.Go(func() { w.follow(ctx, r) })
	}
	w.stop = func() { cancel(); all.Wait() }
	return w
}

// Expect waits until the nsqds are listed everywhere, and records their absences from then on.
func (w *Watcher) Expect(ctx context.Context, nsqds ...*Nsqd) error {
	for _, n := range nsqds {
		if _, err := Until(ctx, formTimeout, func() error { return w.fleet.listedEverywhere(ctx, n) }); err != nil {
			return err
		}
		w.mu.Lock()
		w.expectedSince[n] = time.Now()
		w.mu.Unlock()
	}
	return nil
}

// Release stops expecting an nsqd to be listed.
func (w *Watcher) Release(n *Nsqd) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endedAt[n] = time.Now()
}

// LastSeen returns when a replica last listed the nsqd.
func (w *Watcher) LastSeen(n *Nsqd) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastListedAt[n]
}

// follow polls one replica. While the topic does not change, each /lookup is a long poll. A long
// poll reveals a change as promptly as constant polling, and uses far less CPU time. After a
// failure, the next request is an ordinary one, because a long poll could hide that the replica has
// lost state.
func (w *Watcher) follow(ctx context.Context, r *Replica) {
	tick := time.NewTicker(Interval)
	defer tick.Stop()
	var index string
	var nodesAsked time.Time
	for {
		path := "/lookup?topic=" + Common
		if index != "" {
			path += "&index=" + index + "&wait=" + quietInterval.String()
		}
		index = w.look(ctx, r, "/lookup", path)
		if time.Since(nodesAsked) >= quietInterval {
			nodesAsked = time.Now()
			w.look(ctx, r, "/nodes", "/nodes")
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// look sends one request and records the response. If the status is 200, look returns the index
// header. It returns "" if there is no index, as with nsqlookupd.
func (w *Watcher) look(ctx context.Context, r *Replica, listing, path string) (index string) {
	asked := time.Now()
	a, err := r.Get(ctx, path)
	if err != nil || (a.Status != http.StatusOK && a.Status != http.StatusNotFound) {
		return ""
	}
	var rows listed
	if a.Status == http.StatusOK {
		if json.Unmarshal(a.Body, &rows) != nil {
			return ""
		}
		index = a.Header.Get("X-Raftlookup-Index")
		rows.beforeCatchUp = a.Header.Get("X-Raftlookup-Overlay") != "" &&
			a.Header.Get("X-Raftlookup-Last-Contact") == "-1"
	}
	w.note(r, listing, rows, asked, time.Now())
	return index
}

// listed is the body of /lookup or /nodes.
type listed struct {
	Producers []struct {
		BroadcastAddress string   `json:"broadcast_address"`
		TCPPort          int      `json:"tcp_port"`
		Topics           []string `json:"topics"`
	} `json:"producers"`

	// beforeCatchUp is taken from the response's headers.
	beforeCatchUp bool
}

// includes reports whether the nsqd is listed. In /nodes, the nsqd counts only if both of its
// topics are listed.
func (l listed) includes(n *Nsqd, listing string) bool {
	for _, p := range l.Producers {
		if fmt.Sprintf("%s:%d", p.BroadcastAddress, p.TCPPort) == n.Key() {
			return listing != "/nodes" || slices.Contains(p.Topics, n.Own()) && slices.Contains(p.Topics, Common)
		}
	}
	return false
}

// note records a response, given the times at which it was requested and received.
func (w *Watcher) note(r *Replica, listing string, rows listed, asked, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.polls++
	for n, since := range w.expectedSince {
		at, there := place{n, r, listing}, rows.includes(n, listing)
		if there {
			w.lastListedAt[n] = now
		}
		if ended, over := w.endedAt[n]; asked.Before(since) || over && now.After(ended) {
			continue
		}
		open := w.gaps[at]
		switch {
		case there && open != nil:
			w.close(at, now)
		case !there && open == nil:
			w.gaps[at] = &gap{first: now, last: now, beforeCatchUp: rows.beforeCatchUp}
		case !there:
			open.last = now
			open.beforeCatchUp = open.beforeCatchUp && rows.beforeCatchUp
		}
	}
}

func (w *Watcher) close(at place, end time.Time) {
	open := w.gaps[at]
	delete(w.gaps, at)
	w.absences = append(w.absences, Absence{
		Nsqd:          at.nsqd.Node.Name,
		Replica:       at.replica.Name(),
		Listing:       at.listing,
		After:         open.first.Sub(w.start),
		Length:        end.Sub(open.first),
		BeforeCatchUp: open.beforeCatchUp,
	})
}

// Sightings holds the results of a Watcher.
type Sightings struct {
	Start time.Time
	// Absences is sorted by length, longest first.
	Absences []Absence
	// Polls is the number of 200 and 404 responses.
	Polls int
}

// Longest returns the length of the longest absence.
func (s Sightings) Longest() time.Duration {
	if len(s.Absences) == 0 {
		return 0
	}
	return s.Absences[0].Length
}

// Missing returns the number of nsqds that were missing at any time.
func (s Sightings) Missing() int {
	names := map[string]bool{}
	for _, a := range s.Absences {
		names[a.Nsqd] = true
	}
	return len(names)
}

// Stop stops the watcher and returns its results. An absence that is still ongoing ends at the last
// response that omitted the nsqd.
func (w *Watcher) Stop() Sightings {
	w.stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	for at, open := range w.gaps {
		w.close(at, open.last)
	}
	slices.SortFunc(w.absences, func(a, b Absence) int { return int(b.Length - a.Length) })
	return Sightings{Start: w.start, Absences: w.absences, Polls: w.polls}
}

// listedEverywhere checks that every replica lists the nsqd with its topics.
func (f *Fleet) listedEverywhere(ctx context.Context, n *Nsqd) error {
	for _, r := range f.Replicas {
		for _, path := range []string{"/lookup?topic=" + Common, "/nodes"} {
			var rows listed
			if err := f.succeed(ctx, http.MethodGet, r.url(), path, &rows); err != nil {
				return err
			}
			if listing, _, _ := strings.Cut(path, "?"); !rows.includes(n, listing) {
				return fmt.Errorf("%s does not list %s in %s", r.Name(), n.Node.Name, path)
			}
		}
	}
	return nil
}

package gossip

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

const (
	// joinPauseMin and joinPauseMax bound the backoff between join attempts while no replica has
	// responded, or while a Raft server is missing from gossip.
	joinPauseMin = 200 * time.Millisecond
	joinPauseMax = 10 * time.Second
	// blankPauseMax replaces joinPauseMax while this replica has no cluster. Such a replica needs
	// recent results from its join addresses to decide whether to join a cluster or bootstrap a new
	// one.
	blankPauseMax = 2 * time.Second
	// joinInterval is the pause between join attempts when no replica is missing. The attempts
	// continue even then. After a partition, each side may see all the servers that it knows about,
	// and so would never look for the other side.
	joinInterval = 10 * time.Second
	// startupGrace is the time after startup during which unresponsive join addresses cause no
	// warning. Replicas that are started together come up a moment apart.
	startupGrace = 5 * time.Second
)

// joinState is what KeepJoining carries from one attempt to the next.
type joinState struct {
	// found is set if another replica responded, or if the only address to try is this replica's
	// own.
	found bool
	// missing is set if a Raft server is missing from gossip.
	missing bool
	// blank is set if this replica has no cluster.
	blank bool
	// tries counts the consecutive failed attempts.
	tries int

	// lockoutMessage holds the most recently logged message about a missing or wrong key or
	// certificate. See fetchKeys.
	lockoutMessage string
}

// next returns the pause before the next attempt, and the state for that attempt.
func (s joinState) next() (time.Duration, joinState) {
	if s.found && !s.missing && !s.blank {
		s.tries = 0
		return joinInterval, s
	}
	wait := joinPauseMax
	if s.tries < 6 {
		wait = min(joinPauseMin<<s.tries, joinPauseMax)
	}
	if s.blank {
		wait = min(wait, blankPauseMax)
	}
	s.tries++
	return wait, s
}

// KeyFetcher looks for newer keys when gossip fails at the given addresses, and reports whether it
// found any. If no newer keys were found, the string result may explain which certificate or key is
// missing or wrong. A KeyFetcher may block for seconds.
type KeyFetcher func(ctx context.Context, addresses []string) (found bool, why string)

// KeepJoining joins the other replicas every 10 s until the context is canceled, and then returns
// nil. KeepJoining retries sooner while a replica is missing, and while this replica has no
// cluster. keyFetcher may be nil.
func (g *Gossip) KeepJoining(ctx context.Context, keyFetcher KeyFetcher) error {
	var state joinState
	var nextDiagnosis time.Time
	graceEnds := time.Now().Add(startupGrace)
	for {
		state.blank = g.callbacks.Describe().Cluster == ""
		contacts := g.joinRound(ctx)
		state.found = g.hasFound(contacts)
		state.missing = len(g.unseen()) > 0
		// A replica that has no cluster yet may be locked out even though it has found peers. Those
		// peers may have no cluster either, while the cluster that it should join uses a gossip key
		// that it lacks.
		lockedOut := !state.found || (state.blank && g.Survey().NeedsKeys())
		if lockedOut && g.fetchKeys(ctx, keyFetcher, contacts, &state) {
			continue
		}
		if !lockedOut && state.missing && refreshKeys(ctx, keyFetcher, encryptedOf(contacts)) {
			continue
		}
		if !lockedOut && g.KeysDiffer() && refreshKeys(ctx, keyFetcher, contacts) {
			continue
		}
		switch {
		case !lockedOut:
			nextDiagnosis = time.Time{}
			state.lockoutMessage = ""
			g.problem.Store(new(string))
		case state.lockoutMessage != "" || slices.ContainsFunc(contacts, Contact.encrypted):
		// The warning is repeated because its reason can change: for example, a name that did not
		// resolve may now resolve to a blocked address.
		case (state.blank || g.list.NumMembers() == 1) && !time.Now().Before(nextDiagnosis) && ctx.Err() == nil:
			level := slog.LevelWarn
			nextDiagnosis = time.Now().Add(time.Minute)
			if time.Now().Before(graceEnds) {
				level = slog.LevelInfo
				nextDiagnosis = graceEnds
			}
			g.diagnose(ctx, contacts, level)
		}
		var wait time.Duration
		if wait, state = state.next(); !g.sleep(ctx, wait, &state) {
			return nil
		}
	}
}

// hasFound reports whether this replica has reached another replica. It also returns true if the only
// join address is this replica's own.
func (g *Gossip) hasFound(contacts []Contact) bool {
	count := make(map[ContactState]int)
	own := g.callbacks.Describe().Cluster
	for _, c := range contacts {
		if own == "" || c.Cluster == "" || c.Cluster == own {
			count[c.State]++
		}
	}
	return count[Responded] > 0 || count[Self] == len(contacts) || (count[Self] > 0 && g.list.NumMembers() > 1)
}

// PrivatePortsHint is the advice for a join address that refuses connections.
const PrivatePortsHint = "if a standalone replica with restricted clients runs there, it keeps this port closed " +
	"until it has -bootstrap-expect=1, and mTLS, a gossip key or a firewall with -cluster-firewalled"

// diagnose logs at the given level why no replica responds, and keeps the reason for JoinProblem.
func (g *Gossip) diagnose(ctx context.Context, contacts []Contact, level slog.Level) {
	var err error
	for _, c := range contacts {
		err = errors.Join(err, c.Err)
	}
	if err == nil || (g.callbacks.Migrating != nil && g.callbacks.Migrating(ctx)) {
		return
	}
	addresses := addressesOf(contacts)
	g.log.Log(ctx, level, "no replica responds at the -join addresses; retrying", "addresses", addresses, "error", err)
	wrong := g.callbacks.Diagnose(ctx, addresses)
	if wrong != "" {
		g.log.Error("-join has the wrong port: " + wrong)
	} else if host, ok := errors.AsType[unknownHost](err); ok {
		wrong = host.Error()
	} else if platform.IsRefused(err) {
		wrong = PrivatePortsHint
	}
	g.problem.Store(&wrong)
}

func addressesOf(contacts []Contact) []string {
	var addresses []string
	for _, c := range contacts {
		addresses = appendNew(addresses, c.Address)
	}
	return addresses
}

// sleep blocks until it is time to join again. JoinSoon shortens the wait if a replica is missing.
// sleep returns false when the context is canceled.
func (g *Gossip) sleep(ctx context.Context, wait time.Duration, state *joinState) bool {
	due := time.After(wait)
	for {
		select {
		case <-due:
			return true
		case <-ctx.Done():
			return false
		case <-g.wake:
			if state.found && !state.blank && len(g.unseen()) == 0 {
				continue
			}
			state.tries = 0
			return await.Sleep(ctx, joinPauseMin)
		}
	}
}

// JoinSoon makes KeepJoining try again within 0.2 s if a Raft server is missing, no replica has
// responded, or this replica has no cluster. The call does not block.
func (g *Gossip) JoinSoon() { await.Wake(g.wake) }

// JoinProblem returns why joining fails: a wrong or closed port, a missing key or certificate, or a host
// name that does not resolve. JoinProblem returns "" once a replica responds, and does not block.
func (g *Gossip) JoinProblem() string { return *g.problem.Load() }

// lacksKey is the fallback explanation for a failed join, used when the only known fact is that the
// other replicas encrypt their gossip.
const lacksKey = "gossip at the -join addresses is encrypted with a key that this replica does not have: " +
	"start it with the same -gossip-key-file as " +
	"the other replicas, or with -cluster-tls and a certificate from their CA"

// lacksKeyAfter returns the number of failed attempts after which a replica reports lacksKey. When
// a cluster turns on encryption, its members receive the key one by one. A member therefore waits
// about 13 s for its key before it reports the problem.
func lacksKeyAfter(member bool) int {
	if member {
		return 6
	}
	// Allow one failure, because the first attempt may run before the other replicas are ready to
	// hand out keys.
	return 1
}

// fetchKeys calls keyFetcher, and keeps that function's explanation for JoinProblem. The result is
// true if newer keys were found.
func (g *Gossip) fetchKeys(
	ctx context.Context, keyFetcher KeyFetcher, contacts []Contact, state *joinState,
) (newer bool) {
	if keyFetcher == nil {
		return false
	}
	encrypted := encryptedOf(contacts)
	if len(encrypted) > 0 {
		contacts = encrypted
	}
	newer, why := keyFetcher(ctx, Endpoints(contacts))
	if !newer && why == "" && state.tries >= lacksKeyAfter(!state.blank) && len(encrypted) > 0 {
		why = lacksKey
	}
	if why != state.lockoutMessage {
		state.lockoutMessage = why
		g.problem.Store(&why)
		if why != "" {
			g.log.Error("this replica cannot join: " + why)
		}
	}
	return newer
}

// refreshKeys looks for newer keys at the contacted addresses, and reports whether it found any.
// Replicas that were removed before a key rotation need this check. They still get responses, from
// each other or because gossip is not encrypted, so they do not count as locked out. A failure is
// not reported, because an address may belong to another cluster.
func refreshKeys(ctx context.Context, fetch KeyFetcher, contacts []Contact) (newer bool) {
	if len(contacts) > 0 && fetch != nil {
		newer, _ = fetch(ctx, Endpoints(contacts))
	}
	return newer
}

func encryptedOf(contacts []Contact) []Contact {
	return slices.DeleteFunc(slices.Clone(contacts), func(c Contact) bool { return !c.encrypted() })
}

// unseen returns the IDs of the other Raft servers that gossip does not list as alive in this
// cluster.
func (g *Gossip) unseen() (ids []string) {
	me := g.callbacks.Describe()
	for id := range g.members.servers() {
		if m, known := g.members.Get(id); id != me.ID && !(known && m.Alive && m.IsOf(me.Cluster)) {
			ids = append(ids, id)
		}
	}
	return ids
}

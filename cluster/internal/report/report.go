package report

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/journal"
	"github.com/raftlookupd/raftlookupd/cluster/internal/overlay"
	"github.com/raftlookupd/raftlookupd/cluster/internal/view"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// nameWait is how long name servers may take before they count as silent.
const nameWait = 2 * time.Second

// Reporter finds out what this replica tells others about itself, besides its peers.Stats. Set the
// exported fields before any call. Its methods may be called from any goroutine.
type Reporter struct {
	View      *view.View
	Journal   *journal.Journal
	Sessions  *journal.Sessions
	Started   time.Time
	Temporary bool                   // the data path ends with this process
	Needs     []string               // hosts, with or without a port, of which a replica needs the addresses
	Overlay   *overlay.Overlay       // nil for none
	Describe  func(*findings.Report) // adds what only the ports for clients know; nil for nothing
	Errors    *findings.ErrorLog

	// restarts is only used by Look.
	restarts restartTracker

	mu      sync.Mutex
	silent  time.Time // since name servers do not answer; zero if they do
	applied uint64    // changes of this replica at the last look
	pending time.Time // since none of them has been applied though some wait; zero if some are
	deleted deletedTopics
	loops   map[string]findings.RestartLoop
	strays  []findings.Stray
}

// Report returns what this replica says of itself, without Fault. It does not block.
func (p *Reporter) Report() findings.Report {
	now := time.Now()
	s := findings.Report{
		UptimeMS:  now.Sub(p.Started).Milliseconds(),
		DataPath:  absolute(p.View.Data.Dir),
		Temporary: p.Temporary,
		ClockMS:   now.UnixMilli(), // wall clock: others compare it with theirs
		Overlay:   p.Overlay.On(),
		Refused:   make(map[string]string),
	}
	s.OpenFiles, s.MaxFiles = platform.FilesInUse()
	for id := range p.View.Servers() {
		if why := p.View.Refusal(id); why != "" {
			s.Refused[id] = why
		}
	}
	p.mu.Lock()
	s.SilentFor, s.PendingMS, s.Deleted = lasted(now, p.silent), lasted(now, p.pending), p.deleted.found
	s.RestartLoops = p.loops
	s.Strays = p.strays
	p.mu.Unlock()
	if p.Describe != nil {
		p.Describe(&s)
	}
	return s
}

// absolute returns a path as people need it who are in another folder.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// lasted returns the milliseconds since a time, at least 1, or 0 for the zero time.
func lasted(now, since time.Time) int64 {
	if since.IsZero() {
		return 0
	}
	return max(1, now.Sub(since).Milliseconds())
}

// Look finds out what takes a while, or needs two looks. It blocks for a few seconds at most,
// and must not be called concurrently.
func (p *Reporter) Look(ctx context.Context) {
	silent := p.namesAreSilent(ctx)
	strays := p.findStrays(ctx)
	loops := p.findRestartLoops(time.Now())
	applied, pending := p.Journal.Applied.Load(), p.Journal.Length() > 0
	now := time.Now()
	p.mu.Lock()
	deleted := p.deleted
	p.mu.Unlock()
	deleted.look(p.View.Registry.State(), p.Sessions, now) // without the lock, because it reads all sessions
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent = sinceWhen(p.silent, now, silent)
	p.pending = sinceWhen(p.pending, now, pending && applied == p.applied)
	p.applied = applied
	p.deleted = deleted
	p.loops = loops
	p.strays = strays
}

// sinceWhen returns since when something holds, the zero time if it does not. was is the last result.
func sinceWhen(was, now time.Time, holds bool) time.Time {
	switch {
	case !holds:
		return time.Time{}
	case was.IsZero():
		return now
	}
	return was
}

// namesAreSilent asks name servers for a name that this replica needs, and reports whether they do
// not answer. A replica that knows only addresses needs none.
func (p *Reporter) namesAreSilent(ctx context.Context) bool {
	for _, address := range p.Needs {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			host = address
		}
		if host == "" || hostaddr.IsLiteral(host) || hostaddr.IsLoopback(host) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, nameWait)
		defer cancel()
		_, err = p.View.Port.Book.Resolver.LookUp(ctx, host)
		var answered *net.DNSError
		return err != nil && (!errors.As(err, &answered) || !answered.IsNotFound)
	}
	return false
}

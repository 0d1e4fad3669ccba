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
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/servers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// dnsTimeout is how long a lookup may take before DNS counts as down.
const dnsTimeout = 2 * time.Second

// Prober asks the replica at a cluster address to describe itself. *port.Port implements it.
type Prober interface {
	Probe(ctx context.Context, id, address string) (peers.Hello, error)
}

// ReporterConfig holds the settings and dependencies of a Reporter.
type ReporterConfig struct {
	// Started is when this replica started.
	Started time.Time
	// Temporary is true if the data path is deleted when the process exits.
	Temporary bool
	// The Needs field lists the hosts, with or without a port, that this replica must be able to
	// resolve.
	Needs []string
	// Describe, if set, adds information about the client ports to a report.
	Describe func(*findings.Report)
	// Outsiders, if set, returns the addresses at which replicas of other clusters may have their
	// cluster ports. It must not block.
	Outsiders func() []string

	Data     *storage.DataPath
	Registry *fsm.Registry
	Journal  *journal.Journal
	Sessions *journal.Sessions
	// Overlay may be nil.
	Overlay   *overlay.Overlay
	Servers   *servers.Configuration
	Directory *servers.Directory
	Peers     *peers.Table
	Detector  *peers.FailureDetector
	Prober    Prober
	// Errors may be nil.
	Errors *findings.ErrorLog
}

// NewReporter returns a Reporter. The caller must call Refresh periodically.
func NewReporter(cfg ReporterConfig) *Reporter {
	return &Reporter{
		started:   cfg.Started,
		temporary: cfg.Temporary,
		needs:     cfg.Needs,
		describe:  cfg.Describe,
		outsiders: cfg.Outsiders,
		data:      cfg.Data,
		registry:  cfg.Registry,
		journal:   cfg.Journal,
		sessions:  cfg.Sessions,
		overlay:   cfg.Overlay,
		servers:   cfg.Servers,
		directory: cfg.Directory,
		peers:     cfg.Peers,
		detector:  cfg.Detector,
		prober:    cfg.Prober,
		errorLog:  cfg.Errors,
	}
}

// Reporter builds the findings.Report that this replica sends to the other replicas. It is safe for
// concurrent use.
type Reporter struct {
	started   time.Time
	temporary bool
	needs     []string
	describe  func(*findings.Report)
	outsiders func() []string

	data      *storage.DataPath
	registry  *fsm.Registry
	journal   *journal.Journal
	sessions  *journal.Sessions
	overlay   *overlay.Overlay
	servers   *servers.Configuration
	directory *servers.Directory
	peers     *peers.Table
	detector  *peers.FailureDetector
	prober    Prober
	errorLog  *findings.ErrorLog

	// restarts is used only by Refresh.
	restarts restartTracker

	mu sync.Mutex
	// silent is when DNS stopped responding, or zero.
	silent time.Time
	// applied is how many of this replica's changes had been applied when Refresh last ran.
	applied uint64
	// pending is when this replica's queued changes stopped making progress, or zero.
	pending time.Time
	deleted deletedTopics
	loops   map[string]findings.RestartLoop
	strays  []findings.Stray
}

// Report returns this replica's report, leaving the Fault field unset. The call does not block.
func (p *Reporter) Report() findings.Report {
	now := time.Now()
	s := findings.Report{
		UptimeMS:  now.Sub(p.started).Milliseconds(),
		DataPath:  absolute(p.data.Dir),
		Temporary: p.temporary,
		ClockMS:   now.UnixMilli(), //nolint:forbidigo // Other replicas compare it with their own clocks.
		Overlay:   p.overlay.On(),
		Refused:   make(map[string]string),
	}
	s.OpenFiles, s.MaxFiles = platform.FilesInUse()
	for id := range p.servers.All() {
		if why := p.detector.Refusal(id); why != "" {
			s.Refused[id] = why
		}
	}
	p.mu.Lock()
	s.SilentFor = lasted(now, p.silent)
	s.PendingMS = lasted(now, p.pending)
	s.Deleted = p.deleted.found
	s.RestartLoops = p.loops
	s.Strays = p.strays
	p.mu.Unlock()
	if p.describe != nil {
		p.describe(&s)
	}
	return s
}

// absolute makes a path absolute, because the operator who reads the report does not share this
// process's working directory.
func absolute(path string) string {
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}

// lasted returns the milliseconds that have passed since a time. The result is 0 for the zero time,
// and at least 1 otherwise.
func lasted(now, since time.Time) int64 {
	if since.IsZero() {
		return 0
	}
	return max(1, now.Sub(since).Milliseconds())
}

// Refresh updates two kinds of data in the report: data that is slow to compute, and data that
// compares one observation with the next. Refresh blocks for a few seconds at most, and must not be
// called concurrently.
func (p *Reporter) Refresh(ctx context.Context) {
	silent := p.dnsIsDown(ctx)
	strays := p.findStrays(ctx)
	loops := p.findRestartLoops(time.Now())
	applied, pending := p.journal.Applied.Load(), p.journal.Length() > 0
	now := time.Now()
	p.mu.Lock()
	deleted := p.deleted
	p.mu.Unlock()
	deleted.look(p.registry.State(), p.sessions, now) // This reads all sessions, so do not hold the lock.
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent = sinceWhen(p.silent, now, silent)
	p.pending = sinceWhen(p.pending, now, pending && applied == p.applied)
	p.applied = applied
	p.deleted = deleted
	p.loops = loops
	p.strays = strays
}

// sinceWhen returns when a condition became true, or the zero time if it does not hold now. The
// first argument is the result of the previous call.
func sinceWhen(was, now time.Time, holds bool) time.Time {
	switch {
	case !holds:
		return time.Time{}
	case was.IsZero():
		return now
	}
	return was
}

// dnsIsDown looks up one name that this replica needs, and reports whether DNS fails to respond.
// The result is false if the replica uses only IP addresses.
func (p *Reporter) dnsIsDown(ctx context.Context) bool {
	for _, address := range p.needs {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			host = address
		}
		if host == "" || hostaddr.IsLiteral(host) || hostaddr.IsLoopback(host) {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
		defer cancel()
		_, err = p.peers.Resolver.LookUp(ctx, host)
		var answered *net.DNSError
		return err != nil && (!errors.As(err, &answered) || !answered.IsNotFound)
	}
	return false
}

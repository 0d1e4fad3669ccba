package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/httpapi"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/channelcheck"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
	"github.com/raftlookupd/raftlookupd/internal/networks"
	"github.com/raftlookupd/raftlookupd/internal/platform"
	"github.com/raftlookupd/raftlookupd/internal/platform/pause"
	"github.com/raftlookupd/raftlookupd/internal/tlsclients"
	"github.com/raftlookupd/raftlookupd/internal/version"
	"github.com/raftlookupd/raftlookupd/tcpproto"
)

// stopLimit bounds the time that a stop takes.
const stopLimit = 22 * time.Second

// Daemon is one raftlookupd.
type Daemon struct {
	cfg       config.Config
	host      host.Host
	log       *slog.Logger
	addresses atomic.Pointer[api.Addresses]
	left      bool // the replica has left its cluster, and waits for lookupctl join
	temporary bool // the data path is a folder for this start
	pauses    *pause.Watch
	certs     *certs.Server // for clients and nsqds; nil without TLS
	peers     *certs.Peers  // for other replicas; nil without -cluster-tls
	auth      *auth.File    // nil without an auth file
	networks  *networks.File
	reload    chan struct{} // has a token when Reload was called
	counters  counters.Set
	metrics   *prometheus.Registry // of this start of the replica

	// conditions holds the faults that this replica reports to the cluster as findings.
	conditions findings.Conditions
	errorLog   findings.ErrorLog
	// rereadConfig parses the configuration again. It is nil without a file, see WatchConfig.
	rereadConfig func() (config.Config, error)
	// tlsClients remembers the clients that use plain HTTP or fail the TLS handshake.
	tlsClients tlsclients.Tracker

	listeners
	replica  *cluster.Replica
	tcp      *tcpproto.Server
	http     *httpapi.Server
	channels atomic.Pointer[channelcheck.Check]
}

// New returns a daemon for a valid configuration. It starts nothing.
func New(cfg config.Config, log *slog.Logger) *Daemon { return NewOn(host.Host{}, cfg, log) }

// NewOn is like New for a daemon that runs on h, which may be a simulated machine.
func NewOn(h host.Host, cfg config.Config, log *slog.Logger) *Daemon {
	d := &Daemon{
		host:     h,
		cfg:      cfg,
		networks: &networks.File{},
		reload:   make(chan struct{}, 1),
	}
	d.log = d.errorLog.Watch(log)
	d.addresses.Store(&api.Addresses{})
	return d
}

// Addresses returns where the daemon can be reached. Its fields are empty before the daemon listens.
func (d *Daemon) Addresses() api.Addresses { return *d.addresses.Load() }

// Run starts the daemon and blocks until it has stopped, because ctx has ended or because it cannot go on. It returns
// nil after a clean stop. If a stop takes longer than stopLimit, Run returns an error, and what hangs ends with the
// process. Call it once.
func (d *Daemon) Run(ctx context.Context) error {
	ended := make(chan error, 1)
	go func() { ended <- d.run(ctx) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	late := time.NewTimer(stopLimit)
	defer late.Stop()
	select {
	case err := <-ended:
		return err
	case <-late.C:
		return fmt.Errorf("not stopped within %s", stopLimit)
	}
}

// FileError means that a file which the settings name is wrong, so that another start fails too.
type FileError struct{ error }

// Unwrap returns what is wrong.
func (e FileError) Unwrap() error { return e.error }

func (d *Daemon) run(ctx context.Context) error {
	d.log.Info(version.String("raftlookupd"))
	if lacks := platform.Lacks(runtime.GOOS); lacks != "" {
		d.log.Info("on " + runtime.GOOS + " " + lacks)
	}
	hostname := d.host.Hostname()
	if hostname == "" {
		return errors.New("cannot determine the hostname")
	}
	d.warnAboutUnspecified()
	if err := d.loadFiles(); err != nil {
		return FileError{err}
	}
	remove, err := d.chooseDataPath(ctx)
	if err != nil {
		return err
	}
	defer remove()
	defer d.watchPauses()()
	for {
		if err := d.runOnce(ctx, hostname); !errors.Is(err, errRestart) {
			return err
		}
		d.left = d.replica.HasLeft()
	}
}

// watchPauses starts to watch for pauses of this process, until end is called.
func (d *Daemon) watchPauses() (end func()) {
	d.pauses = pause.New(d.host, func(gap time.Duration) {
		d.log.Warn("this process was paused: nsqds that hang up now are kept for the grace", "for", gap)
	})
	ctx, stop := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() { _ = d.pauses.Run(ctx) })
	return func() {
		stop()
		watching.Wait()
	}
}

// errRestart means that the daemon must run again, because its replica has left or joined a cluster.
var errRestart = errors.New("the daemon restarts")

// runOnce opens the replica and serves until ctx ends, something fails, or the replica must restart. Then it returns
// errRestart.
func (d *Daemon) runOnce(ctx context.Context, hostname string) (err error) {
	if err := d.listen(); err != nil {
		return err
	}
	d.metrics = metrics.NewRegistry(version.Binary, &d.counters)
	if err := metrics.CaptureLibraries(d.metrics); err != nil {
		return errors.Join(fmt.Errorf("capture metrics: %w", err), d.close())
	}
	if err := d.open(ctx); err != nil {
		if errors.Is(err, cluster.ErrKeyFile) {
			err = FileError{err}
		}
		return errors.Join(err, d.tcpPort.Close(), d.httpPort.Close())
	}
	defer func() {
		switch closing := d.replica.Close(); {
		case closing == nil:
		case err == nil || errors.Is(err, errRestart): // its ports and its data path may still be in use
			err = closing
		default: // err is what the user must see
			d.log.Warn("the replica was not closed well", "error", closing)
		}
	}()
	addresses := d.replica.Addresses()
	d.addresses.Store(&addresses)
	d.keepPorts()
	d.registerMetrics()
	d.registerCertificateStart()
	d.buildServers(hostname)
	return d.serve(ctx)
}

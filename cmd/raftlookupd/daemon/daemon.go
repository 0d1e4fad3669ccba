package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/channelcheck"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/host"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
	"github.com/raftlookupd/raftlookupd/internal/networks"
	"github.com/raftlookupd/raftlookupd/internal/platform"
	"github.com/raftlookupd/raftlookupd/internal/platform/pause"
	"github.com/raftlookupd/raftlookupd/internal/tlsclients"
	"github.com/raftlookupd/raftlookupd/internal/version"
	"github.com/raftlookupd/raftlookupd/tcpproto"
)

// httpDrain is how long HTTP requests in progress may take when the daemon stops.
const httpDrain = 2 * time.Second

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

// listeners are opened before anything else, so that a port that is in use costs nothing.
type listeners struct {
	tcpPort, httpPort, clusterPort net.Listener
	closed                         string // why other replicas cannot reach this one, "" if they can; see listenAlone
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
	d.warnOfUnspecified()
	if err := d.loadFiles(); err != nil {
		return FileError{err}
	}
	remove, err := d.choosePlace(ctx)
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
	d.build(hostname)
	return d.serve(ctx)
}

func (d *Daemon) listen() error {
	d.closed = ""
	for _, l := range []struct {
		to            *net.Listener
		what, address string
	}{
		{&d.tcpPort, "for nsqd on -tcp-address", d.cfg.TCPAddress},
		{&d.httpPort, "for HTTP on -http-address", d.cfg.HTTPAddress},
		{&d.clusterPort, "for replicas on -cluster-address", d.cfg.ClusterAddress},
	} {
		made, err := d.host.Listen("tcp", l.address)
		if l.to == &d.clusterPort {
			made, err = d.listenAlone(made, err)
		}
		if err != nil {
			return errors.Join(fmt.Errorf("listen %s %s: %w", l.what, l.address, err), d.close())
		}
		*l.to = made
	}
	return nil
}

// keepPorts writes the ports in use into the configuration, so that they stay the same after a restart.
func (d *Daemon) keepPorts() {
	d.cfg.TCPAddress, d.cfg.HTTPAddress = withPort(d.cfg.TCPAddress, port(d.tcpPort)),
		withPort(d.cfg.HTTPAddress, port(d.httpPort))
	if d.closed != "" {
		return
	}
	d.cfg.ClusterAddress = withPort(d.cfg.ClusterAddress, port(d.clusterPort))
	d.cfg.GossipAddress = withPort(d.cfg.GossipAddress, d.replica.GossipPort())
}

// withPort returns the address with another port.
func withPort(address string, port int) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address // does not happen, because a listener has that address
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// close closes the listeners that are open.
func (l listeners) close() error {
	var errs []error
	for _, made := range []net.Listener{l.tcpPort, l.httpPort, l.clusterPort} {
		if made != nil {
			errs = append(errs, made.Close())
		}
	}
	return errors.Join(errs...)
}

func (d *Daemon) clusterConfig() cluster.Config {
	level, _ := consistency.Parse(d.cfg.Reads.Consistency) // It has been validated.
	return cluster.Config{
		Name:      d.cfg.Name,
		NameGiven: d.cfg.Given("name"),
		DataPath:  d.cfg.DataPath,
		Host:      d.host,
		Version:   version.Binary,

		Network:         d.network(),
		BootstrapExpect: d.cfg.BootstrapExpect,
		Reader:          d.cfg.Reader,
		Left:            d.left,
		Limits: cluster.Limits{
			RegisterWindow:   d.cfg.RegisterWindow,
			Overlay:          d.cfg.Reads.WithoutQuorum == api.WithoutQuorumOverlay,
			Topics:           d.cfg.Security.MaxTopics,
			ChannelsPerTopic: d.cfg.Security.MaxChannelsPerTopic,
			Registrations:    d.cfg.Security.MaxRegistrationsPerNsqd,
			Counters:         &d.counters,
		},
		Settings:        d.cfg.Settings,
		Logger:          d.log,
		Conditions:      &d.conditions,
		Errors:          &d.errorLog,
		ReadsNeedLeader: level != consistency.Local,
		Paused:          d.pauses.Since,
	}
}

func port(l net.Listener) int { return l.Addr().(*net.TCPAddr).Port }

func (d *Daemon) build(hostname string) {
	d.tcp = tcpproto.New(tcpproto.Config{
		Open: func(info fsm.ProducerInfo, evict func()) (tcpproto.Session, error) {
			s, err := d.replica.OpenSession(info, evict)
			if err != nil {
				return nil, err
			}
			return d.channels.Load().Watch(net.JoinHostPort(info.BroadcastAddress, strconv.Itoa(info.HTTPPort)), s), nil
		},
		Admit:   d.replica.Admits,
		Paused:  d.pauses.Since,
		Metrics: d.metrics,
		Greeting: tcpproto.Greeting{
			BroadcastAddress: d.broadcast(),
			Hostname:         hostname,
			TCPPort:          port(d.tcpPort),
			HTTPPort:         port(d.httpPort),
			Version:          version.NSQLookupd,
		},
		Logger: d.log,
	})
	d.channels.Store(channelcheck.New(channelcheck.Config{
		Host:       d.host,
		Nsqds:      d.nsqds,
		Registry:   d.channelsOf(),
		TLS:        d.files(),
		SharedName: d.sharesName,
		Logger:     d.log,
		Counters:   &d.counters,
	}))
	level, _ := consistency.Parse(d.cfg.Reads.Consistency) // it has been validated
	d.http = httpapi.New(httpapi.Config{
		Consistency: level,
		Auth:        d.auth,
		Watches:     gate.NewWatches(d.cfg.Security.MaxWatches, d.log, &d.counters),
		Counters:    &d.counters,
		Metrics:     d.metrics,
		Channels:    d.channels.Load(),
		TLSRequired: d.cfg.Security.Required != "false",
		Replica:     d.replica,
		Info: httpapi.Info{
			Version:     version.NSQLookupd,
			Raftlookupd: version.Binary,
			Name:        d.replica.Name(),
			ID:          d.replica.ID(),
			PID:         os.Getpid(),
		},
		OnPlainRequest: d.plainRequestRecorder(),
		Logger:         d.log,
	})
	d.http.Networks = d.networks
	d.showCA()
}

// serve runs the servers until ctx ends or something fails. Then it stops them: first the connections of nsqds, so that
// no more changes come in.
func (d *Daemon) serve(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return d.tcp.Serve(d.tcpListener()) })
	g.Go(func() error { return d.http.Serve(d.httpListener()) })
	g.Go(func() error { return d.watchFiles(ctx) })
	// The shutdown does not wait for this goroutine, because a hanging disk can block its checks.
	go d.watchRestartability(ctx, d.restartChecks())
	g.Go(func() error { return d.channels.Load().Run(ctx) })
	g.Go(func() error {
		select {
		case err := <-d.replica.Failed():
			return err
		case <-d.replica.Restart():
			return errRestart
		case <-ctx.Done():
			return nil
		}
	})
	g.Go(func() error {
		<-ctx.Done()
		d.log.Info("stopping")
		drain, cancel := context.WithTimeout(context.Background(), httpDrain)
		defer cancel()
		return errors.Join(d.tcp.Close(), d.http.Close(drain))
	})
	return g.Wait()
}

package daemon

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform/pause"
	"github.com/raftlookupd/raftlookupd/internal/version"
)

// openLimit is how long a shutdown waits for the replica to finish opening. Opening reads the disk,
// which may hang.
const openLimit = 10 * time.Second

// opening is a replica that is being opened in the background.
type opening struct {
	// standIns receives a stand-in if the disk is unusable; see cluster.OpenOrStandIn.
	standIns chan *cluster.Replica
	// drained receives the result of closing the stand-in's HTTP server, however serving has ended.
	drained chan error
	cancel  context.CancelFunc
	// done is closed once replica and err are set.
	done    chan struct{}
	replica *cluster.Replica
	err     error
}

// takeOverLimit is how long a stand-in keeps serving after the real replica has opened, while that replica
// would reject lookups.
const takeOverLimit = 5 * time.Second

// takeOverPoll is how often to check whether the real replica serves lookups.
const takeOverPoll = 20 * time.Millisecond

func (d *Daemon) beginOpening(ctx context.Context) *opening {
	o := &opening{standIns: make(chan *cluster.Replica), drained: make(chan error, 1), done: make(chan struct{})}
	ctx, o.cancel = context.WithCancel(ctx)
	go func(previous *cluster.Replica, cfg cluster.Config) {
		defer close(o.done)
		defer o.cancel()
		if previous != nil {
			if err := previous.PrepareRestart(); err != nil {
				o.err = errors.Join(err, cfg.Listener.Close())
				return
			}
		}
		o.replica, o.err = cluster.OpenOrStandIn(ctx, cfg, o.standIns)
		if errors.Is(o.err, cluster.ErrKeyFile) {
			o.err = FileError{o.err}
		}
	}(d.replica, d.clusterConfig())
	return o
}

// awaitServing blocks until opening has failed or the replica serves lookups. It returns false if ctx is
// canceled first.
func (o *opening) awaitServing(ctx context.Context) bool {
	select {
	case <-o.done:
	case <-ctx.Done():
		return false
	}
	for began := time.Now(); o.err == nil && time.Since(began) < takeOverLimit; {
		if ready, _ := o.replica.Ready(); ready || o.replica.UsesView() {
			break
		}
		if !await.Sleep(ctx, takeOverPoll) {
			return false
		}
	}
	return true
}

// abandon closes the replica that is being opened, and waits up to openLimit for that. If that time runs
// out, abandon closes the cluster port itself, because a hung disk may keep the process and its sockets
// alive. If the replica opens after that, the replica is closed immediately.
func (d *Daemon) abandon(o *opening) error {
	o.cancel()
	late, cancel := pause.WithTimeout(context.Background(), openLimit)
	defer cancel()
	select {
	case <-o.done:
		return o.close()
	case <-late.Done():
	}
	go func() {
		<-o.done
		_ = o.close()
	}()
	return errors.Join(
		fmt.Errorf("open data path %s: still not finished %s after shutdown was requested: check the disk",
			d.cfg.DataPath, openLimit),
		d.clusterPort.Close())
}

// close closes the replica, or returns the reason why there is none. Opening must be done.
func (o *opening) close() error {
	switch {
	case o.err == nil:
		return o.replica.Close()
	case errors.Is(o.err, context.Canceled):
		return nil
	}
	return o.err
}

// standaloneLimit is how long clients wait for a standalone replica to become ready. After that the
// daemon serves them anyway, so that its status can report the problem.
const standaloneLimit = 5 * time.Second

// delayClients keeps a standalone replica from accepting connections until the replica is ready.
// Scripts written for nsqlookupd expect the server to work as soon as /ping responds.
func (d *Daemon) delayClients(ctx context.Context) {
	replica := d.replica
	// These variables act as a sync.Once. They use await.Mutex because the first caller holds the
	// lock while it waits for the replica.
	var (
		waiting await.Mutex
		done    bool
	)
	wait := func() {
		waiting.Lock()
		defer waiting.Unlock()
		if done {
			return
		}
		done = true
		ctx, cancel := context.WithTimeout(ctx, standaloneLimit)
		defer cancel()
		replica.AwaitStandalone(ctx)
	}
	d.tcpPort = &delayedListener{Listener: d.tcpPort, wait: wait}
	d.httpPort = &delayedListener{Listener: d.httpPort, wait: wait}
}

// delayedListener calls its wait function before each Accept. Clients queue in the kernel
// meanwhile.
type delayedListener struct {
	net.Listener
	wait func()
}

// Accept implements net.Listener.
func (l *delayedListener) Accept() (net.Conn, error) {
	l.wait()
	return l.Listener.Accept()
}

func (d *Daemon) clusterConfig() cluster.Config {
	// The config package has validated the value.
	level, _ := consistency.Parse(d.cfg.Reads.Consistency)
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
		Mode:            d.cfg.Reads.WithoutQuorum,
		Limits: cluster.Limits{
			RegisterWindow:   d.cfg.RegisterWindow,
			Topics:           d.cfg.Security.MaxTopics,
			ChannelsPerTopic: d.cfg.Security.MaxChannelsPerTopic,
			Registrations:    d.cfg.Security.MaxRegistrationsPerNsqd,
			Memory:           memoryLimit(),
			Counters:         &d.counters,
		},
		Settings:        d.cfg.Settings,
		Logger:          d.log,
		Conditions:      &d.conditions,
		Errors:          &d.errorLog,
		ReadsNeedLeader: level != consistency.Local,
		Paused:          d.pauses.Since,
		Instruments:     d.Instruments,
	}
}

// memoryLimit returns the memory limit of this process in bytes, or 0 if it has none. GOMEMLIMIT does not
// count, because exceeding it does not end the process.
func memoryLimit() int64 {
	if limit := platform.MemoryLimit(); limit < math.MaxInt64 {
		return limit
	}
	return 0
}

// describe extends the replica's report with what only the daemon knows: the state of TLS on the
// client ports, the nsqds that lack channels, and the last backup.
func (d *Daemon) describe(s *findings.Report) {
	s.Lacking = d.channels.Load().Lacking()
	_, rejected := d.unauthorized.Recent()
	for _, client := range rejected {
		s.Unauthorized = append(s.Unauthorized,
			findings.UnauthorizedClient{Address: client.Address, Count: client.Count})
	}
	s.LastBackup = d.lastBackup.get()
	s.BackupMaxAgeMS = d.cfg.BackupMaxAge.Milliseconds()
	if d.certs != nil {
		s.HTTPUntil = d.certs.Leaf().NotAfter
		s.HTTPFrom = d.certs.Leaf().NotBefore
		plain, failed := d.tlsClients.Recent()
		s.ClientTLS = api.ClientTLS{
			Enabled:             true,
			Required:            d.cfg.Security.Required != "false",
			CertificateRequired: d.cfg.Security.RequiresClientCertificate(),
			ObservedMS:          s.UptimeMS,
			Plain:               plain,
			Failed:              failed,
		}
	}
}

package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/version"
)

// openLimit is how long a shutdown waits for the replica to finish opening. Opening reads the disk,
// which may hang.
const openLimit = 10 * time.Second

// open opens the replica. If ctx is canceled meanwhile, open waits up to openLimit. If that time
// runs out, open closes the cluster port itself, because a hung disk may keep the process and its
// sockets alive. If the replica opens after that, the replica is closed immediately.
func (d *Daemon) open(ctx context.Context) error {
	type opened struct {
		replica *cluster.Replica
		err     error
	}
	done := make(chan opened, 1)
	go func(previous *cluster.Replica, cfg cluster.Config) {
		if previous != nil {
			if err := previous.PrepareRestart(); err != nil {
				done <- opened{nil, errors.Join(err, cfg.Listener.Close())}
				return
			}
		}
		replica, err := cluster.Open(cfg)
		done <- opened{replica, err}
	}(d.replica, d.clusterConfig())
	select {
	case o := <-done:
		if d.replica = o.replica; o.err == nil {
			d.delayClients(ctx)
		}
		return o.err
	case <-ctx.Done():
	}
	late := time.NewTimer(openLimit)
	defer late.Stop()
	select {
	case o := <-done:
		d.replica = o.replica
		return o.err
	case <-late.C:
	}
	go func() {
		if o := <-done; o.err == nil {
			_ = o.replica.Close()
		}
	}()
	return errors.Join(
		fmt.Errorf("open data path %s: still not finished %s after shutdown was requested: check the disk",
			d.cfg.DataPath, openLimit),
		d.clusterPort.Close())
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
		Instruments:     d.Instruments,
	}
}

// describe extends the replica's report with two things that only the daemon knows: the state of
// TLS on the client ports, and the nsqds that lack channels.
func (d *Daemon) describe(s *findings.Report) {
	s.Lacking = d.channels.Load().Lacking()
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

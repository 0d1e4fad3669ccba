package daemon

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/httpapi"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/channelcheck"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/version"
	"github.com/raftlookupd/raftlookupd/tcpproto"
)

// httpDrain is how long a shutdown waits for HTTP requests that are in progress.
const httpDrain = 2 * time.Second

func (d *Daemon) buildServers(hostname string) {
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
			TCPPort:          portOf(d.tcpPort),
			HTTPPort:         portOf(d.httpPort),
			Version:          version.NSQLookupd,
		},
		Logger: d.log,
	})
	d.channels.Store(channelcheck.New(channelcheck.Config{
		Host:       d.host,
		Nsqds:      d.nsqds,
		Registry:   d.channelsOf(),
		TLS:        d.clientTLSFiles(),
		SharedName: d.sharesHTTPAddress,
		Logger:     d.log,
		Counters:   &d.counters,
	}))
	// The config package has validated the value.
	level, _ := consistency.Parse(d.cfg.Reads.Consistency)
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
	d.publishCAFile()
}

// plainRequestRecorder returns a function that records which clients use plain HTTP. The result is
// nil if the replica has no certificate. In that case every client uses plain HTTP, and recording
// the clients would only slow down lookups.
func (d *Daemon) plainRequestRecorder() func(*http.Request) {
	if d.certs == nil {
		return nil
	}
	return d.tlsClients.RecordPlain
}

// serve runs the servers until ctx is canceled or something fails, and then stops the servers. The
// nsqds are disconnected first, so that no more changes arrive.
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

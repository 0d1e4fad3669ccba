package port

import (
	"context"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// redialInterval is the time between two attempts to connect. TCP repeats a lost SYN only after a
// second, which is long when the network has just healed.
const redialInterval = 300 * time.Millisecond

// dialTCP connects to an address (host:port) as redial does. Its attempts may outlive the call; wg waits for them.
func (p *Port) dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return redial(ctx, &p.wg, func(ctx context.Context) (net.Conn, error) {
		return p.host.DialContext(ctx, "tcp", address)
	})
}

// dialHost connects to an address (host:port) of a replica. If it is known where the name has led,
// dialHost waits for name servers for dialStagger at most.
func (p *Port) dialHost(ctx context.Context, address string) (net.Conn, error) {
	host, port := hostaddr.SplitName(address)
	if host == "" {
		return p.dialTCP(ctx, address)
	}
	naming, cancel := ctx, context.CancelFunc(func() {})
	if len(p.peers.Resolver.Good(host)) > 0 {
		naming, cancel = context.WithTimeout(ctx, dialStagger)
	}
	defer cancel()
	ips, err := p.peers.Resolver.LookUp(naming, host)
	if err != nil {
		return nil, err
	}
	c, _, err := race(ctx, hostaddr.WithPort(ips, port), func(ctx context.Context, at string) (net.Conn, error) {
		return p.dialTCP(ctx, at)
	})
	return c, err
}

// redial starts an attempt to connect every 300 ms, and returns the first connection. It returns an
// error when all attempts under way have failed, which they must when the context ends.
func redial(ctx context.Context, wg *await.Group, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	type outcome struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes, done := make(chan outcome), make(chan struct{})
	defer close(done)
	attempt := func() {
		c, err := dial(ctx)
		select {
		case outcomes <- outcome{c, err}:
		case <-done:
			if err == nil {
				_ = c.Close()
			}
		}
	}
	again := time.NewTicker(redialInterval)
	defer again.Stop()
	wg.Go(attempt)
	for inFlight := 1; ; {
		select {
		case o := <-outcomes:
			if inFlight--; o.err == nil || inFlight == 0 {
				return o.conn, o.err
			}
		case <-again.C:
			if ctx.Err() == nil {
				inFlight++
				wg.Go(attempt)
			}
		}
	}
}

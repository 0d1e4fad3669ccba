package wire

import (
	"context"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// dialAgain is the time between two attempts to connect. TCP repeats a lost SYN only after a
// second, which is long when the network has just healed.
const dialAgain = 300 * time.Millisecond

// dialTCP connects to an address (host:port) as dialBy does. Its attempts may outlive the call; wg waits for them.
func dialTCP(ctx context.Context, wg *await.Group, address string) (net.Conn, error) {
	return dialBy(ctx, wg, func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})
}

// dialHost connects to an address (host:port) of a replica. If it is known where the name has led,
// dialHost waits for name servers for dialStagger at most.
func (p *Port) dialHost(ctx context.Context, address string) (net.Conn, error) {
	host, port := hostaddr.SplitName(address)
	if host == "" {
		return dialTCP(ctx, &p.wg, address)
	}
	naming, cancel := ctx, context.CancelFunc(func() {})
	if len(p.Book.Resolver.Good(host)) > 0 {
		naming, cancel = context.WithTimeout(ctx, dialStagger)
	}
	defer cancel()
	ips, err := p.Book.Resolver.LookUp(naming, host)
	if err != nil {
		return nil, err
	}
	c, _, err := race(ctx, hostaddr.WithPort(ips, port), func(ctx context.Context, at string) (net.Conn, error) {
		return dialTCP(ctx, &p.wg, at)
	})
	return c, err
}

// dialBy starts an attempt to connect every 300 ms, and returns the first connection. It returns an
// error when all attempts under way have failed, which they must when the context ends.
func dialBy(ctx context.Context, wg *await.Group, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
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
	again := time.NewTicker(dialAgain)
	defer again.Stop()
	wg.Go(attempt)
	for underWay := 1; ; {
		select {
		case o := <-outcomes:
			if underWay--; o.err == nil || underWay == 0 {
				return o.conn, o.err
			}
		case <-again.C:
			if ctx.Err() == nil {
				underWay++
				wg.Go(attempt)
			}
		}
	}
}

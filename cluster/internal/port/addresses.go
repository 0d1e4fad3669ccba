package port

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/port/flow"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

const (
	// dialStagger is the head start that each address of a replica gets over the next.
	dialStagger = 100 * time.Millisecond
	// probeTimeout bounds the probe that checks whether a replica's previous process is still
	// running.
	probeTimeout = 500 * time.Millisecond
)

// Dial connects to the replica with the given ID. Dial tries every address in the peer table, and
// returns the first connection on which that replica completes the handshake. The call blocks for
// at most HandshakeTimeout. Use IsAbsent and IsRejected to classify its error.
//
// If an address is a host name, Dial first tries the IP addresses cached for that name, so that
// dialing works during a DNS outage. For KindRaft, it may return a connection that was opened
// moments ago to replace a revoked one.
func (p *Port) Dial(ctx context.Context, kind byte, id string) (net.Conn, error) {
	if kind == KindRaft {
		if c, ok := p.takeSpare(id); ok {
			return c, nil
		}
	}
	return p.dialNew(ctx, kind, id)
}

// dialNew is like Dial, but always opens a new connection.
func (p *Port) dialNew(ctx context.Context, kind byte, id string) (net.Conn, error) {
	addresses := p.Peers.Addresses(id)
	good := p.Peers.LastIPs(addresses)
	addresses = append(good, addresses...)
	if len(addresses) == 0 {
		return nil, fmt.Errorf("no known address for replica %.8s…", id)
	}
	ctx, cancel := context.WithTimeout(ctx, p.Peers.ScaleTimeout(HandshakeTimeout))
	defer cancel()
	defer context.AfterFunc(p.running, cancel)()
	// absent counts the addresses at which the replica is certainly not listening.
	var absent atomic.Int32
	c, address, err := race(ctx, addresses, func(ctx context.Context, address string) (net.Conn, error) {
		c, err := p.DialAddress(ctx, kind, id, address)
		if isAbsentAt(err) || (len(good) > 0 && errors.As(err, new(hostaddr.ResolveError))) {
			absent.Add(1)
		}
		return c, err
	})
	if err != nil && int(absent.Load()) == len(addresses) {
		return nil, absentError{err}
	}
	if err != nil {
		return nil, err
	}
	if !slices.Contains(good, address) && p.Peers.AddAddress(id, address) {
		_ = p.Peers.Save()
	}
	p.Peers.NoteIP(address, flow.Socket(c).RemoteAddr())
	p.noteConnection(id)
	return c, nil
}

// race dials the addresses in order, starting each one dialStagger after the previous one, or as
// soon as a dial fails. The result is the first connection and its address, once all other dials
// have returned.
func race(
	ctx context.Context,
	addresses []string,
	dial func(context.Context, string) (net.Conn, error),
) (net.Conn, string, error) {
	type outcome struct {
		conn    net.Conn
		address string
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan outcome, len(addresses))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	var won outcome
	running := 0
	var errs []error
	timer := time.NewTimer(0)
	defer timer.Stop()
	for next := 0; won.conn == nil && (next < len(addresses) || running > 0); {
		more := timer.C
		if next == len(addresses) {
			more = nil
		}
		select {
		case <-more:
			address := addresses[next]
			next++
			running++
			timer.Reset(dialStagger)
			wg.Go(func() {
				c, err := dial(ctx, address)
				done <- outcome{c, address, err}
			})
		case o := <-done:
			running--
			if o.err != nil {
				errs = append(errs, o.err)
				timer.Reset(0)
			} else {
				won = o
			}
		}
	}
	cancel()
	for ; running > 0; running-- {
		if late := <-done; late.conn != nil {
			_ = late.conn.Close()
		}
	}
	if won.conn == nil {
		return nil, "", errors.Join(errs...)
	}
	return won.conn, won.address, nil
}

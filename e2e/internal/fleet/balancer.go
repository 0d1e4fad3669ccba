package fleet

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

const (
	checkEvery = time.Second
	// mayFail is how many consecutive health checks a replica may fail before the balancer closes
	// its connections.
	mayFail = 1
)

// Balancer is a TCP load balancer for nsqds. It spreads connections over the ready replicas, and
// closes the connections of a replica that stops being ready.
type Balancer struct {
	fleet    *Fleet
	listener net.Listener
	all      sync.WaitGroup

	mu   sync.Mutex
	next int
	// fails counts each replica's consecutive failed health checks.
	fails map[*Replica]int
	conns map[net.Conn]*Replica
}

// Balance starts a balancer that runs until ctx is canceled or Close is called.
func (f *Fleet) Balance(ctx context.Context) (*Balancer, error) {
	listener, err := f.Lab.Listen()
	if err != nil {
		return nil, err
	}
	b := &Balancer{fleet: f, listener: listener, fails: map[*Replica]int{}, conns: map[net.Conn]*Replica{}}
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(ctx, func() { listener.Close() })
	for _, r := range f.Replicas {
		b.all.Go(func() { b.check(ctx, r) })
	}
	b.all.Go(func() {
		defer cancel()
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			b.all.Go(func() { b.carry(ctx, conn) })
		}
	})
	return b, nil
}

// Address returns the address that nsqds connect to.
func (b *Balancer) Address() string { return b.listener.Addr().String() }

// Close stops the balancer and closes all its connections.
func (b *Balancer) Close() {
	b.listener.Close()
	b.all.Wait()
}

// check polls a replica's readiness, and closes the connections to the replica when it is no longer
// ready.
func (b *Balancer) check(ctx context.Context, r *Replica) {
	for ctx.Err() == nil {
		err := b.fleet.succeed(ctx, "GET", r.url(), "/readyz", nil)
		b.mu.Lock()
		b.fails[r]++
		if err == nil {
			b.fails[r] = 0
		}
		for conn, at := range b.conns {
			if at == r && b.fails[r] > mayFail {
				conn.Close()
			}
		}
		b.mu.Unlock()
		Hold(ctx, checkEvery)
	}
}

// choose returns the next replica that is ready.
func (b *Balancer) choose() (*Replica, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for range b.fleet.Replicas {
		b.next++
		if r := b.fleet.Replicas[b.next%len(b.fleet.Replicas)]; b.fails[r] == 0 {
			return r, nil
		}
	}
	return nil, errors.New("no replica is ready")
}

// carry copies data between a client and a replica until either closes its connection.
func (b *Balancer) carry(ctx context.Context, client net.Conn) {
	defer client.Close()
	r, err := b.choose()
	if err != nil {
		return
	}
	dialing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	server, err := b.fleet.Lab.Dial(dialing, "tcp", r.TCP())
	if err != nil {
		return
	}
	defer server.Close()
	b.mu.Lock()
	b.conns[client] = r
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.conns, client)
	}()
	defer context.AfterFunc(ctx, func() { client.Close() })()
	var back sync.WaitGroup
	back.Go(func() {
		defer client.Close()
		io.Copy(client, server)
	})
	io.Copy(server, client)
	server.Close()
	back.Wait()
}

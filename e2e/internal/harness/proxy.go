package harness

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// StartProxy starts a TCP proxy that spreads connections round-robin over the given addresses. It
// returns the proxy's own address.
func StartProxy(t *testing.T, addresses ...string) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	var turn atomic.Int64
	wg.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			address := addresses[int(turn.Add(1))%len(addresses)]
			wg.Go(func() { Pipe(ctx, conn, address) })
		}
	})
	t.Cleanup(func() {
		cancel()
		listener.Close()
		wg.Wait()
	})
	return listener.Addr().String()
}

// Pipe connects to address and relays data between the new connection and the given one, until
// either side closes or ctx is canceled.
func Pipe(ctx context.Context, from net.Conn, address string) {
	defer from.Close()
	to, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer to.Close()
	defer context.AfterFunc(ctx, func() { from.Close() })()
	var wg sync.WaitGroup
	wg.Go(func() {
		// An error only means that the connection has closed.
		io.Copy(to, from)
		to.Close()
	})
	io.Copy(from, to)
	from.Close()
	wg.Wait()
}

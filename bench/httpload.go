package bench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/await"
)

var errHTTP = errors.New("malformed HTTP response")

// httpLoad describes HTTP clients that each keep one connection open and send requests back to
// back. It avoids net/http's client, which uses more CPU than the servers under test.
type httpLoad struct {
	// addresses are assigned to the clients round-robin.
	addresses []string
	clients   int
	// method defaults to GET.
	method string
	// request returns the path of a client's nth request.
	request func(client, n int) string
	// every is the pause between two requests. Zero means no pause.
	every time.Duration
	// tls is nil for plaintext connections.
	tls *tls.Config
}

// loadResult holds the results of an httpLoad.
type loadResult struct {
	count int
	// bytes is the total size of the bodies.
	bytes int64
	took  []time.Duration
	ended []time.Time
	// failed is the number of responses other than 200.
	failed int
	wall   time.Duration
}

func (a *loadResult) rate() float64 { return float64(a.count) / a.wall.Seconds() }

// always returns a request function that yields the same path each time.
func always(request string) func(int, int) string {
	return func(int, int) string { return request }
}

// run sends requests until ctx is done. Each client sends at least one request. Cancellation is not
// an error.
func (l httpLoad) run(ctx context.Context) (*loadResult, error) {
	var mu sync.Mutex
	all := &loadResult{}
	start := time.Now()
	err := concurrently(l.clients, func(client int) error {
		mine, err := l.runClient(ctx, client)
		mu.Lock()
		defer mu.Unlock()
		all.count += mine.count
		all.bytes += mine.bytes
		all.failed += mine.failed
		all.took = append(all.took, mine.took...)
		all.ended = append(all.ended, mine.ended...)
		return err
	})
	all.wall = time.Since(start)
	return all, err
}

// runFor sends requests for the given duration.
func (l httpLoad) runFor(ctx context.Context, d time.Duration) (*loadResult, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return l.run(ctx)
}

func (l httpLoad) runClient(ctx context.Context, client int) (loadResult, error) {
	const buffer = 64 << 10
	var a loadResult
	address := l.addresses[client%len(l.addresses)]
	conn, err := (&net.Dialer{}).DialContext(context.WithoutCancel(ctx), "tcp", address)
	if err != nil {
		return a, fmt.Errorf("connect: %w", err)
	}
	defer conn.Close()
	if l.tls != nil {
		conn = tls.Client(conn, l.tls)
	}
	if err := conn.SetDeadline(time.Now().Add(hangLimit)); err != nil {
		return a, err
	}
	reader := bufio.NewReaderSize(conn, buffer)
	method := cmp.Or(l.method, http.MethodGet) + " "
	var text []byte
	for n := 0; n == 0 || ctx.Err() == nil; n++ {
		request := l.request(client, n)
		text = append(append(append(text[:0], method...), request...), " HTTP/1.1\r\nHost: "...)
		text = append(append(text, address...), "\r\nContent-Length: 0\r\n\r\n"...)
		start := time.Now()
		if _, err := conn.Write(text); err != nil {
			return a, fmt.Errorf("%s: %w", request, err)
		}
		code, size, err := readResponse(reader)
		if err != nil {
			return a, fmt.Errorf("%s: %w", request, err)
		}
		end := time.Now()
		a.count++
		a.bytes += size
		a.took = append(a.took, end.Sub(start))
		a.ended = append(a.ended, end)
		if code != 200 {
			a.failed++
		}
		if l.every > 0 {
			await.Sleep(ctx, l.every)
		}
	}
	return a, nil
}

// readResponse reads one HTTP response and discards its body.
func readResponse(r *bufio.Reader) (code int, size int64, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return 0, 0, err
	}
	if len(line) < 12 || !bytes.HasPrefix(line, []byte("HTTP/1.1 ")) {
		return 0, 0, fmt.Errorf("%w: %.40q", errHTTP, line)
	}
	if code, err = strconv.Atoi(string(line[9:12])); err != nil {
		return 0, 0, fmt.Errorf("%w: %w", errHTTP, err)
	}
	length, chunked := int64(-1), false
	for {
		if line, err = r.ReadSlice('\n'); err != nil {
			return 0, 0, err
		}
		if line = bytes.TrimRight(line, "\r\n"); len(line) == 0 {
			break
		}
		if value, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			if length, err = strconv.ParseInt(string(value), 10, 64); err != nil {
				return 0, 0, fmt.Errorf("%w: %w", errHTTP, err)
			}
		}
		chunked = chunked || bytes.Equal(line, []byte("Transfer-Encoding: chunked"))
	}
	switch {
	case chunked:
		size, err = discardChunks(r)
	case length >= 0:
		size, err = discard(r, length)
	default:
		err = fmt.Errorf("%w: no Content-Length", errHTTP)
	}
	return code, size, err
}

func discard(r *bufio.Reader, n int64) (int64, error) {
	done, err := r.Discard(int(n))
	return int64(done), err
}

func discardChunks(r *bufio.Reader) (total int64, err error) {
	for {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return total, err
		}
		size, err := strconv.ParseInt(string(bytes.TrimSpace(line)), 16, 64)
		if err != nil {
			return total, fmt.Errorf("%w: %w", errHTTP, err)
		}
		// Discard the chunk and its CRLF.
		if _, err := discard(r, size+2); err != nil {
			return total, err
		}
		if size == 0 {
			return total, nil
		}
		total += size
	}
}

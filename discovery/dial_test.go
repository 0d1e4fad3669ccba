package discovery

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// nameServer is a resolver's connection to a name server that maps every name to 127.0.0.1. It
// ignores deadlines, so the machine's resolv.conf does not matter.
type nameServer struct {
	net.Conn
	response bytes.Buffer
}

func (s *nameServer) SetDeadline(time.Time) error { return nil }
func (s *nameServer) Close() error                { return nil }
func (s *nameServer) Read(b []byte) (int, error)  { return s.response.Read(b) }

// Write takes a query in the format of DNS over TCP (RFC 1035, 4.1 and 4.2.2).
func (s *nameServer) Write(query []byte) (int, error) {
	id, question := query[2:4], query[14:]
	question = question[:bytes.IndexByte(question, 0)+5]
	count, record := 0, ""
	if bytes.HasSuffix(question, []byte{0, 1, 0, 1}) { // Type A.
		count, record = 1, "\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x1e\x00\x04\x7f\x00\x00\x01"
	}
	message := fmt.Appendf(nil, "%s\x81\x80\x00\x01\x00%c\x00\x00\x00\x00%s%s", id, count, question, record)
	s.response.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
	return len(query), nil
}

// With a dead first name server and a search domain, each resolution takes 10 s.
func TestSlowResolution(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // The plain dial sends no handshake.
	server.StartTLS()
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	ca := filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	defer func(resolver *net.Resolver) { net.DefaultResolver = resolver }(net.DefaultResolver)
	useNameServer := func(delay time.Duration) {
		net.DefaultResolver = &net.Resolver{
			PreferGo: true,
			Dial: func(context.Context, string, string) (net.Conn, error) {
				time.Sleep(delay)
				return &nameServer{}, nil
			},
		}
	}
	// Package net creates channels on first use, which must happen outside a bubble.
	useNameServer(0)
	if _, err := net.LookupHost("example.com"); err != nil {
		t.Fatal(err)
	}
	for _, files := range []Files{{}, {CA: ca}} {
		synctest.Test(t, func(t *testing.T) {
			useNameServer(10 * time.Second)
			defer time.Sleep(time.Hour) // The abandoned resolutions must end.
			transport := files.newClient().Transport.(*http.Transport)
			connect := transport.DialContext
			if files.CA != "" {
				connect = transport.DialTLSContext
			}
			conn, err := connect(t.Context(), "tcp", "example.com:"+port)
			if err != nil {
				t.Fatalf("%+v: %v", files, err)
			}
			conn.Close()

			// Nothing else limits a dial, because it outlives its request.
			useNameServer(2 * slowDialTimeout)
			if conn, err := connect(t.Context(), "tcp", "example.com:"+port); err == nil {
				conn.Close()
				t.Errorf("%+v: the dial has no timeout", files)
			}
		})
	}
}

// A longer timeout would give a name's silent first address more time.
func TestOnlyResolutionGetsMoreTime(t *testing.T) {
	for _, failure := range []error{os.ErrDeadlineExceeded, &net.DNSError{IsNotFound: true}, io.EOF} {
		var timeouts []time.Duration
		_, err := dial(func(d *net.Dialer) (net.Conn, error) {
			timeouts = append(timeouts, d.Timeout)
			return nil, &net.OpError{Op: "dial", Err: failure}
		})
		if !errors.Is(err, failure) || len(timeouts) != 1 || timeouts[0] != requestTimeout {
			t.Errorf("%v: the timeouts are %v, and the error is %v", failure, timeouts, err)
		}
	}
}

// Each dial outlives its request, so the poll depends on the connection that /watch has used.
func TestNsqlookupdBehindASlowResolver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lookupd, dns := startSite(t, "", a), &names{}
		lookupd.watchStatus = http.StatusNotFound
		dns.target.Store(lookupd)
		slowDial := func(ctx context.Context, network, address string) (net.Conn, error) {
			sleep(t.Context(), 15*time.Second)
			return dns.dial(ctx, network, address)
		}
		consumer, _ := newNet(t).begin(t, func(cfg *Config) {
			cfg.Addresses = threeNames[:1]
			cfg.Client = &http.Client{Transport: &http.Transport{DialContext: slowDial}}
		})
		for range 20 {
			before := consumer.attemptsAt(a)
			for end := time.Now().Add(50 * time.Second); consumer.attemptsAt(a) == before; time.Sleep(time.Second) {
				if time.Now().After(end) {
					t.Fatal("no poll has succeeded in 50 s")
				}
			}
		}
	})
}

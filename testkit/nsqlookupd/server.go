package nsqlookupd

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Server is one nsqlookupd. It is safe for concurrent use.
type Server struct {
	mu       sync.Mutex
	registry registry
}

// New returns an empty nsqlookupd with the given -inactive-producer-timeout and -tombstone-lifetime.
func New(inactiveTimeout, tombstoneLifetime time.Duration) *Server {
	return &Server{registry: registry{
		inactiveTimeout:   inactiveTimeout,
		tombstoneLifetime: tombstoneLifetime,
		peers:             make(map[*peer]bool),
		names:             make(map[Entry]holders),
	}}
}

// Entries returns everything that the server lists, in no particular order.
func (s *Server) Entries() []Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.registry.entries()
}

// Tombstoned returns the producers that the server would list but for a tombstone.
func (s *Server) Tombstoned() []Entry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.registry.producers(true)
}

// Serve serves nsqds and HTTP clients until ctx is canceled. It then closes the listeners and all connections.
func (s *Server) Serve(ctx context.Context, nsqds, clients net.Listener) {
	var goroutines sync.WaitGroup
	defer goroutines.Wait()
	web := &http.Server{Handler: s, ReadHeaderTimeout: time.Hour}
	goroutines.Go(func() { _ = web.Serve(clients) })
	goroutines.Go(func() {
		<-ctx.Done()
		_ = web.Close()
		_ = nsqds.Close()
	})
	for {
		conn, err := nsqds.Accept()
		if err != nil {
			return
		}
		goroutines.Go(func() {
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			s.serveNsqd(conn)
			_ = conn.Close()
		})
	}
}

// serveNsqd serves a connection until it fails. The first command must be IDENTIFY.
func (s *Server) serveNsqd(conn net.Conn) {
	respond := func(text string) error {
		_, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...))
		return err
	}
	in := bufio.NewReaderSize(conn, 512)
	p, err := readIdentify(in)
	if err != nil {
		return
	}
	s.change(func(r *registry) { r.peers[p] = true })
	defer s.change(func(r *registry) { r.disconnect(p) })
	for err = respond("{}"); err == nil; err = respond("OK") {
		line, err := in.ReadString('\n')
		if err != nil {
			return
		}
		command, arguments, _ := strings.Cut(strings.TrimSpace(line), " ")
		var name Entry
		name.Topic, name.Channel, _ = strings.Cut(arguments, " ")
		s.change(func(r *registry) {
			switch command {
			case "PING":
				p.lastPing = time.Now()
			case "REGISTER":
				r.create(name, p)
			case "UNREGISTER":
				r.unregister(name, p)
			}
		})
	}
}

func readIdentify(in *bufio.Reader) (*peer, error) {
	if _, err := in.ReadString('\n'); err != nil {
		return nil, err
	}
	var size uint16
	if _, err := in.Discard(2); err != nil { // The model accepts bodies of up to 64 KiB.
		return nil, err
	}
	if err := binary.Read(in, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(in, body); err != nil {
		return nil, err
	}
	p := &peer{lastPing: time.Now()}
	return p, json.Unmarshal(body, p)
}

func (s *Server) change(f func(*registry)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(&s.registry)
}

// ServeHTTP implements the routes that nsqadmin writes to. Use Entries to read.
func (s *Server) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	query := request.URL.Query()
	name := Entry{Topic: query.Get("topic"), Channel: query.Get("channel")}
	s.change(func(r *registry) {
		switch request.URL.Path {
		case "/topic/create", "/channel/create":
			r.create(name, nil)
		case "/topic/delete", "/channel/delete":
			if name.Channel != "" && r.names[name] == nil {
				w.WriteHeader(http.StatusNotFound)
			}
			r.remove(name)
		case "/topic/tombstone":
			for p := range r.names[name] {
				if fmt.Sprint(p.BroadcastAddress, ":", p.HTTPPort) == query.Get("node") {
					r.names[name][p] = time.Now()
				}
			}
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	})
}

package httpapi

import (
	"cmp"
	"log/slog"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/channelcheck"
	"github.com/raftlookupd/raftlookupd/internal/listen/gate"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// Info is the answer to /info.
type Info struct {
	Version     string `json:"version"` // of the nsqlookupd whose API this is; clients choose routes by it
	Raftlookupd string `json:"raftlookupd_version,omitempty"`
	Name        string `json:"name,omitempty"`
	ID          string `json:"id,omitempty"`
	PID         int    `json:"pid,omitempty"` // process id
}

// Config configures a Server. A limit of 0 means the default of DefaultConfig.
//
// The limits bound the memory of one connection. It has a goroutine, 8 KiB of buffers, 8 KiB more while a body is read,
// and the request line and header. An ordinary header takes 1 KiB. One of thousands of tiny lines takes about 16 times
// its size once it is parsed. Bodies that are kept in memory share one budget, and responses from the registry are
// shared, not copied.
type Config struct {
	Replica Replica      // required
	Info    Info         // the answer of /info
	Logger  *slog.Logger // nil for no logging

	// Auth has the rules of an auth file. If it is nil, every client may do everything.
	Auth *auth.File
	// Watches limits the streams of /watch and the reads that wait; nil for no limit.
	Watches *gate.Watches
	// Counters counts refused requests, unless it is nil.
	Counters *counters.Set
	// Metrics gets the metrics of the Server, and is what /metrics shows. nil for an empty one.
	Metrics *prometheus.Registry
	// Channels notes which nsqds get the channels of new topics, unless it is nil.
	Channels *channelcheck.Check
	// TLSRequired redirects requests that did not come over TLS, except those of health checks.
	TLSRequired bool
	// OnPlainRequest, if not nil, is called for each request that TLSRequired would have redirected.
	OnPlainRequest func(*http.Request)

	// Consistency is the level of reads that do not pass ?consistency=. /channels first tries for half a second to be
	// linearizable.
	Consistency consistency.Level
	// Watch configures the streams of /watch.
	Watch WatchConfig

	// ReadHeaderTimeout is the time for a request line and header to arrive. It begins at accept for the first request
	// of a connection, and at its first byte for each further one.
	ReadHeaderTimeout time.Duration
	// BodyTimeout is the time for a whole body to arrive.
	BodyTimeout time.Duration
	// WriteTimeout is the time for the client to receive a whole answer. It starts again after a change, after an
	// encoding, and after the seconds that a profile runs.
	WriteTimeout time.Duration
	// IdleTimeout is how long a connection may be idle between two requests.
	IdleTimeout time.Duration
	// LingerTimeout is the time for each 64 KiB of a rejected request to arrive. The server discards
	// them before it closes the connection, so that the client can finish and read the response.
	LingerTimeout time.Duration
	// StopTimeout is how long Close waits for handlers after it has closed their connections and canceled their
	// contexts.
	StopTimeout time.Duration
	// MaxHeaderBytes is the highest size of a request line and header; net/http allows 4 KiB more.
	// The default fits a /watch of 1,000 topics with the longest names.
	MaxHeaderBytes int
	// MaxBodyBytes is the highest size of a body, except those of /cluster/restore and
	// /topics/apply. No other route uses its body.
	MaxBodyBytes int64
	// MaxSnapshotBytes is the highest size of the file that /cluster/restore takes.
	MaxSnapshotBytes int64
}

// DefaultConfig returns the default limits.
func DefaultConfig() Config {
	return Config{
		ReadHeaderTimeout: 10 * time.Second,
		BodyTimeout:       10 * time.Second,
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       120 * time.Second,
		LingerTimeout:     10 * time.Second,
		StopTimeout:       5 * time.Second,
		MaxHeaderBytes:    96 << 10,
		MaxBodyBytes:      1 << 20,
		MaxSnapshotBytes:  256 << 20,
	}
}

func (c Config) withDefaults() Config {
	d := DefaultConfig()
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Metrics == nil {
		c.Metrics = prometheus.NewRegistry()
	}
	c.ReadHeaderTimeout = cmp.Or(c.ReadHeaderTimeout, d.ReadHeaderTimeout)
	c.BodyTimeout = cmp.Or(c.BodyTimeout, d.BodyTimeout)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, d.WriteTimeout)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, d.IdleTimeout)
	c.LingerTimeout = cmp.Or(c.LingerTimeout, d.LingerTimeout)
	c.StopTimeout = cmp.Or(c.StopTimeout, d.StopTimeout)
	c.MaxHeaderBytes = cmp.Or(c.MaxHeaderBytes, d.MaxHeaderBytes)
	c.MaxBodyBytes = cmp.Or(c.MaxBodyBytes, d.MaxBodyBytes)
	c.MaxSnapshotBytes = cmp.Or(c.MaxSnapshotBytes, d.MaxSnapshotBytes)
	c.Watch = c.Watch.withDefaults()
	return c
}

package discovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/files/pemfile"
)

// Consumer has the methods of *nsq.Consumer that Run calls. Handlers must be added before Run.
type Consumer interface {
	// ConnectToNSQD blocks until the connection is made or has failed. That may take the consumer's
	// DialTimeout and ReadTimeout.
	ConnectToNSQD(address string) error
	// DisconnectFromNSQD does not block. A connection with messages in flight ends after them.
	DisconnectFromNSQD(address string) error
}

// Config configures a Discovery. A zero duration means the default.
type Config struct {
	// Addresses are the HTTP addresses of the replicas, or of stock nsqlookupds, as host, host:port
	// or a URL. Without a scheme, an address means https if TLS is set and http otherwise, and its
	// port defaults to 4161. A URL without a port means port 80 or 443. The address of a load
	// balancer in front of several replicas is enough.
	Addresses []string
	// Topic is the consumer's topic. For Publishers it may be "".
	Topic string

	// AlreadyConnected is nsq.ErrAlreadyConnected. Without it an existing connection counts as a failed
	// attempt, which costs one line in the log.
	AlreadyConnected error
	// Token is sent as a Bearer token, unless it is "". Use it with https only, because others in the network can read
	// it otherwise.
	Token string
	// TLS has the files for replicas with TLS. Without it the system's CAs count.
	TLS Files
	// Client sends the requests, for example through a proxy. It replaces TLS. It must have no Timeout, because that
	// would end streams.
	Client *http.Client
	Logger *slog.Logger // nil: no logging

	// Linger is how long after a producer was last listed the consumer disconnects from it. The
	// default is 45 s. A shorter time cuts healthy connections, because an nsqd that has lost its
	// lookupd needs up to 30 s to register again. Linger must be well below the consumer's
	// LookupdPollInterval (60 s by default): after that time go-nsq reconnects by itself, which
	// recreates a deleted topic.
	Linger time.Duration
	// Silence is the time without data after which a stream is given up for another replica. The default is
	// 2.5 s. The replica is asked for a heartbeat every two fifths of it. For replicas of release 0.1.0 it is at
	// least 30 s, because they send one only every 10 s.
	Silence time.Duration
	// PollInterval is the time between two polls of an address without /watch, such as a stock nsqlookupd. The
	// default is 15 s. It varies by a tenth, so that consumers do not poll all at once.
	PollInterval time.Duration
}

// defaultPort is the default HTTP port of raftlookupd and nsqlookupd.
const defaultPort = "4161"

// requestTimeout is the longest wait for the header of a stream, and for a whole answer to /lookup.
const requestTimeout = 5 * time.Second

// Discovery finds the producers of a topic. Create one with New.
type Discovery struct {
	cfg       Config
	addresses []string // base URLs
	log       *slog.Logger
}

// New returns a Discovery, or an error that lists all mistakes in the configuration. It starts no goroutine.
func New(cfg Config) (*Discovery, error) {
	if cfg.Topic == "" {
		return newDiscovery(cfg, errors.New("no topic"))
	}
	return newDiscovery(cfg)
}

// newDiscovery is New for any topic. errs are mistakes that were found before.
func newDiscovery(cfg Config, errs ...error) (*Discovery, error) {
	d := &Discovery{cfg: cfg, log: cfg.Logger}
	if len(cfg.Addresses) == 0 {
		errs = append(errs, errors.New("no address"))
	}
	for _, address := range cfg.Addresses {
		base, err := baseURL(address, cfg.TLS != Files{})
		if err != nil {
			errs = append(errs, err)
		}
		if !slices.Contains(d.addresses, base) {
			d.addresses = append(d.addresses, base)
		}
	}
	if cfg.Linger < 0 || cfg.Silence < 0 || cfg.PollInterval < 0 {
		errs = append(errs, errors.New("a duration is negative"))
	}
	if cfg.Client != nil && cfg.Client.Timeout > 0 {
		errs = append(errs, errors.New("the client's Timeout would end streams"))
	}
	if cfg.Client != nil && cfg.TLS != (Files{}) {
		errs = append(errs, errors.New("give either Client or TLS"))
	}
	if _, err := cfg.TLS.config(); err != nil {
		errs = append(errs, err)
	}
	if len(errs) > 0 {
		return nil, fmt.Errorf("discovery: %w", errors.Join(errs...))
	}
	d.cfg.Linger = cmp.Or(cfg.Linger, 45*time.Second)
	d.cfg.Silence = cmp.Or(cfg.Silence, 2500*time.Millisecond)
	d.cfg.PollInterval = cmp.Or(cfg.PollInterval, 15*time.Second)
	if d.log == nil {
		d.log = slog.New(slog.DiscardHandler)
	}
	d.log = d.log.With("topic", cfg.Topic)
	for _, path := range slices.Compact([]string{cfg.TLS.CA, cfg.TLS.Cert}) {
		if warning := pemfile.Warning(path); warning != "" {
			d.log.Warn(warning)
		}
	}
	return d, nil
}

// baseURL returns the URL of an address. secure says that one without a scheme means https.
func baseURL(address string, secure bool) (string, error) {
	hasScheme := strings.Contains(address, "://")
	if !hasScheme {
		if ip, err := netip.ParseAddr(address); err == nil && ip.Is6() {
			address = "[" + address + "]"
		}
		scheme := "http://"
		if secure {
			scheme = "https://"
		}
		address = scheme + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return "", fmt.Errorf("address: %w", err)
	}
	if u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.RawQuery != "" || u.Fragment != "" {
		return "", fmt.Errorf("address %q is not like http://host:4161", address)
	}
	if !hasScheme && u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), defaultPort)
	}
	return strings.TrimSuffix(u.String(), "/"), nil
}

// Run connects the consumer to the topic's producers until ctx ends, and returns the cause of that end. It may be
// called for several consumers at once.
//
// Connections stay open after Run; stop the consumer to close them. After the end of ctx, Run still waits for each
// ConnectToNSQD that is in progress.
func (d *Discovery) Run(ctx context.Context, consumer Consumer) error {
	views := make(chan view)
	done := make(chan struct{})
	go func() {
		defer close(done)
		newSource(d, views).run(ctx)
	}()
	newConnector(d, consumer).run(ctx, views)
	<-done
	return context.Cause(ctx)
}

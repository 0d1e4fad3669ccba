package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"
)

const (
	// publishersWait is how long a replica may hold a request while nothing changes. A replica whose machine has died
	// is given up after that time and requestTimeout.
	publishersWait = 10 * time.Second
	// publishersPause is the shortest time between two requests, because the nsqds of a large fleet
	// change all the time.
	publishersPause = time.Second
	// publishersStale is how old an answer may be.
	publishersStale = 5 * time.Second
	// An nsqd that has failed is left out for firstAbsence. That time doubles with each failure, up to lastAbsence.
	firstAbsence = time.Second
	lastAbsence  = time.Minute
)

// ErrNoPublisher means that replicas list no nsqd that takes messages.
var ErrNoPublisher = errors.New("discovery: no nsqd takes messages")

// Publishers knows the nsqds to which a program may send messages: live ones that no operator drains. Create one with
// NewPublishers. Its methods may be called from any goroutine.
type Publishers struct {
	source  *source
	replica int // position in source.order of the one that Run asks

	mu     sync.Mutex
	known  chan struct{} // closed after the first answer
	having []string      // addresses of nsqds that have the topic, host:port
	others []string
	absent map[string]absence // of nsqds that have failed
	turn   int                // grows with each call of Addresses
}

// absence is the time for which an nsqd that has failed is left out.
type absence struct {
	length time.Duration
	until  time.Time
}

// NewPublishers returns a Publishers, or an error that lists all mistakes in the configuration. It
// uses the fields Addresses, Topic, Token, TLS, Client and Logger. Nsqds that have the topic
// already are preferred, because consumers know them. With the topic "" all are alike. It starts no
// goroutine.
func NewPublishers(cfg Config) (*Publishers, error) {
	d, err := newDiscovery(cfg)
	if err != nil {
		return nil, err
	}
	return &Publishers{
		source: newSource(d, nil),
		known:  make(chan struct{}),
		absent: make(map[string]absence),
		turn:   rand.IntN(1 << 20),
	}, nil
}

// Run keeps the list fresh until ctx ends, and returns the cause of that end. A change arrives
// within about a second. While no replica answers, the list stays as it is. Call Run once.
func (p *Publishers) Run(ctx context.Context) error {
	if p.source.d.cfg.Client == nil {
		defer p.source.client.CloseIdleConnections()
	}
	after := "" // the query that waits for a change since the last answer
	for failed := 0; ctx.Err() == nil; {
		from := p.source.order[p.replica]
		next, err := p.ask(ctx, from.base, after)
		switch {
		case err == nil:
			after, failed, from.failing = next, 0, false
			sleep(ctx, publishersPause)
			continue
		case ctx.Err() != nil:
		case !from.failing:
			p.source.d.log.Warn("cannot ask for the nsqds that take messages", "address", from.base, "error", err)
		}
		from.failing, after = true, ""
		p.replica = (p.replica + 1) % len(p.source.order)
		if failed++; failed%len(p.source.order) == 0 { // all of them have failed
			sleep(ctx, min(firstDelay*time.Duration(failed), lastDelay)+rand.N(reconnectSpread))
		}
	}
	return context.Cause(ctx)
}

// ask takes the list from a replica. It returns the query that waits for another one.
func (p *Publishers) ask(ctx context.Context, base, after string) (next string, err error) {
	ctx, cancel := context.WithTimeout(ctx, publishersWait+requestTimeout)
	defer cancel()
	resp, err := p.source.get(ctx, base+"/publishers", "&max_stale="+publishersStale.String()+after, "application/json")
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode == http.StatusNotFound {
		return "", errors.New("it has no /publishers: it is an nsqlookupd, or an older raftlookupd")
	}
	if resp.StatusCode != http.StatusOK {
		return "", statusError(resp)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return "", fmt.Errorf("read the answer: %w", err)
	}
	if len(body) > maxAnswer {
		return "", errTooLong
	}
	if err := p.take(body); err != nil {
		return "", err
	}
	index, cluster := resp.Header.Get("X-Raftlookup-Index"), resp.Header.Get("X-Raftlookup-Cluster")
	return "&index=" + url.QueryEscape(index) + "&cluster=" + url.QueryEscape(cluster) + "&wait=" +
		publishersWait.String(), nil
}

// take replaces the list.
func (p *Publishers) take(body []byte) error {
	var answer struct {
		Publishers []struct {
			Address  string `json:"broadcast_address"`
			Port     int    `json:"tcp_port"`
			HasTopic bool   `json:"has_topic"`
		} `json:"publishers"`
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return fmt.Errorf("read publishers: %w", err)
	}
	var having, others []string
	absent := make(map[string]absence)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, n := range answer.Publishers {
		address := net.JoinHostPort(n.Address, strconv.Itoa(n.Port))
		if n.HasTopic {
			having = append(having, address)
		} else {
			others = append(others, address)
		}
		if a, failed := p.absent[address]; failed {
			absent[address] = a
		}
	}
	p.having, p.others, p.absent = having, others, absent
	select {
	case <-p.known:
	default:
		close(p.known)
	}
	return nil
}

// Addresses returns the TCP addresses of the nsqds, host:port, in the order in which a program
// should try them. Those that have the topic come first, beginning with another one at each call.
// Those that have failed lately come last. It does not block, and returns none before the first
// answer of a replica.
func (p *Publishers) Addresses() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.turn++
	now := time.Now()
	var well, failed []string
	for _, group := range [][]string{p.having, p.others} {
		for i := range group {
			address := group[(p.turn+i)%len(group)]
			if now.Before(p.absent[address].until) {
				failed = append(failed, address)
			} else {
				well = append(well, address)
			}
		}
	}
	return append(well, failed...)
}

// Failed says that an nsqd has not taken a message. Addresses then returns it last for a while: a
// second after the first failure, and up to a minute after several in a row.
func (p *Publishers) Failed(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	length := min(max(firstAbsence, 2*p.absent[address].length), lastAbsence)
	p.absent[address] = absence{length, time.Now().Add(length)}
}

// Worked says that an nsqd has taken a message.
func (p *Publishers) Worked(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.absent, address)
}

// Publish calls send with the address of one nsqd after another, until send returns nil or ctx
// ends. It returns all errors of send, or ErrNoPublisher if there is no nsqd. Before the first
// answer of a replica it waits for that. An nsqd may have taken a message although send has
// returned an error, so consumers may get the message twice.
func (p *Publishers) Publish(ctx context.Context, send func(address string) error) error {
	select {
	case <-p.known:
	case <-ctx.Done():
		return fmt.Errorf("discovery: no replica has answered: %w", context.Cause(ctx))
	}
	errs := []error{}
	for _, address := range p.Addresses() {
		err := send(address)
		if err == nil {
			p.Worked(address)
			return nil
		}
		p.Failed(address)
		errs = append(errs, fmt.Errorf("%s: %w", address, err))
		if ctx.Err() != nil {
			break
		}
	}
	if len(errs) == 0 {
		return ErrNoPublisher
	}
	return errors.Join(errs...)
}

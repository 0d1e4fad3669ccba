package manual

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

const (
	loadPoll   = 20 * time.Millisecond
	loadCreate = 200 * time.Millisecond // from one new topic to the next
)

// load is the traffic while a cluster is secured: a consumer polls, an operator creates topics with channels, and nsqds
// register. The clients have the plain addresses of the replicas. They read the CA file and the token file for each
// request.
type load struct {
	dir      string
	replicas []string // HTTP addresses
	client   *http.Client
	steady   string        // the key of an nsqd that never restarts
	real     *harness.Nsqd // the nsqd of the walk
	nsqd     sync.RWMutex  // locked while real restarts
	lacking  atomic.Bool   // a replica restarts, so that a request may need another one
	https    atomic.Bool   // the clients use https addresses

	next           atomic.Int64 // selects the replica of a request
	topics         atomic.Int64 // makes the names unique
	polls, created atomic.Int64
	faults         chan error
	stop           func() // returns when all clients have stopped
}

// startLoad starts the clients, and returns when every replica lists the nsqds.
func startLoad(t *testing.T, w *walk) *load {
	t.Helper()
	at := func(port string) string { return "127.0.0.1:" + w.shift.there(port) }
	l := &load{
		dir:      w.dir,
		replicas: []string{at("4161"), at("4171"), at("4181")},
		faults:   make(chan error, 100),
		client: &http.Client{
			Timeout: harness.Timeout,
			Transport: &http.Transport{DisableKeepAlives: true,
				DialTLSContext: certs.Files{CA: filepath.Join(w.dir, "certs/ca.pem")}.DialTLS},
		},
		real: &harness.Nsqd{TCP: at("4150"), HTTP: at("4151"), Client: harness.NewHTTPClient()},
	}
	t.Cleanup(l.real.Client.CloseIdleConnections)
	for _, port := range []string{"4160", "4170", "4180"} { // as nsqd, it has a connection to each
		l.steady = harness.StartFakeNsqd(t, "steady", []string{at(port)}, "orders").Key()
	}
	harness.Eventually(t, harness.ClusterTimeout, l.allReady)
	harness.Eventually(t, harness.ClusterTimeout, l.hasNsqd)
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { l.repeat(ctx, loadPoll, l.poll) })
	wg.Go(func() { l.repeat(ctx, loadCreate, l.create) })
	l.stop = func() { cancel(); wg.Wait() }
	t.Cleanup(l.stop)
	return l
}

func (l *load) repeat(ctx context.Context, every time.Duration, do func() error) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for ctx.Err() == nil {
		if err := do(); err != nil {
			l.fault(err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// fault records the first faults.
func (l *load) fault(err error) {
	select {
	case l.faults <- fmt.Errorf("%s: %w", time.Now().Format(time.StampMilli), err):
	default:
	}
}

// check fails the test if a request was refused, or an answer was missing or wrong.
func (l *load) check(t *testing.T) {
	t.Helper()
	for {
		select {
		case err := <-l.faults:
			t.Error(err)
		default:
			if t.Failed() {
				t.FailNow()
			}
			return
		}
	}
}

func (l *load) finish(t *testing.T) {
	t.Helper()
	l.stop()
	l.check(t)
	polls, created := l.polls.Load(), l.created.Load()
	t.Logf("%d lookups, %d topics with a channel", polls, created)
	if polls == 0 || created == 0 {
		t.Error("the clients have done nothing")
	}
}

// poll looks up the nsqds, as a consumer does.
func (l *load) poll() error {
	want := []string{l.steady}
	up := l.nsqd.TryRLock()
	if up {
		defer l.nsqd.RUnlock()
		want = append(want, l.realKey())
	}
	a, err := l.ask(http.MethodGet, "/lookup?topic=orders")
	if err != nil {
		return err
	}
	l.polls.Add(1)
	return checkLookup(a, up, want)
}

// checkLookup returns nil when an answer has the first producer of want, or with all exactly these producers.
func checkLookup(a harness.Response, all bool, want []string) error {
	var got harness.LookupResponse
	if err := json.Unmarshal(a.Body, &got); err != nil || a.Status != http.StatusOK {
		return fmt.Errorf("a lookup is answered %d %s", a.Status, a.Body)
	}
	has := harness.Keys(got.Producers)
	if !slices.Contains(got.Channels, "billing") || all && !harness.SameSet(has, want) ||
		!slices.Contains(has, want[0]) {
		return fmt.Errorf("a lookup is answered %s, want %v", a.Body, want)
	}
	return nil
}

func (l *load) realKey() string { return l.real.TCP }

// create creates a topic, unless the nsqd restarts.
func (l *load) create() error {
	if !l.nsqd.TryRLock() {
		return nil
	}
	defer l.nsqd.RUnlock()
	l.created.Add(1)
	return l.createTopic()
}

// createTopic creates a topic with a channel, and publishes to the same topic at the nsqd, which must then have that
// channel. A new nsqd has to know its lookupds first.
func (l *load) createTopic() error {
	topic := fmt.Sprint("made-", l.topics.Add(1))
	for _, path := range []string{"/topic/create?topic=" + topic, "/channel/create?channel=kept&topic=" + topic} {
		if a, err := l.ask(http.MethodPost, path); err != nil || a.Status != http.StatusOK {
			return fmt.Errorf("POST %s: %d %s, %w", path, a.Status, a.Body, err)
		}
	}
	// The replica that has answered may stop before the nsqd asks it.
	if err := harness.Poll(harness.Timeout, func() error { return l.isListed(topic) }); err != nil {
		return err
	}
	if err := l.real.Publish(topic, "first"); err != nil {
		return err
	}
	return l.real.HasChannels(topic, "kept")
}

// isListed returns nil when two replicas have the channel of the topic.
func (l *load) isListed(topic string) error {
	have := 0
	for _, replica := range l.replicas {
		if a, err := l.request(http.MethodGet, replica, "/channels?topic="+topic); err == nil &&
			strings.Contains(string(a.Body), `"kept"`) {
			have++
		}
	}
	if have < 2 {
		return fmt.Errorf("%d replicas have the channel of %s", have, topic)
	}
	return nil
}

var errNobody = errors.New("no replica answers")

// ask sends a request to the next replica, and to the others if that one is down. It records any other failure.
func (l *load) ask(method, path string) (harness.Response, error) {
	first := int(l.next.Add(1))
	errs := []error{errNobody}
	for i := range l.replicas {
		replica := l.replicas[(first+i)%len(l.replicas)]
		lacking := l.lacking.Load()
		a, err := l.request(method, replica, path)
		if err == nil && a.Status != http.StatusServiceUnavailable {
			return a, nil
		}
		if err == nil {
			err = fmt.Errorf("%s %s%s: %d %s", method, replica, path, a.Status, a.Body)
		} else if !isDown(err) {
			l.fault(err)
		}
		if !lacking && !l.lacking.Load() {
			l.fault(fmt.Errorf("although no replica restarts: %w", err))
		}
		errs = append(errs, err)
	}
	return harness.Response{}, errors.Join(errs...)
}

// isDown reports whether an error means that the process is stopping or stopped.
func isDown(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) ||
		strings.HasSuffix(err.Error(), "EOF") ||
		strings.HasSuffix(err.Error(), "server closed idle connection") // it had not read the request yet
}

// request opens a new connection, and follows redirects to https.
func (l *load) request(method, replica, path string) (harness.Response, error) {
	scheme := "http://"
	if l.https.Load() {
		scheme = "https://"
	}
	r, err := http.NewRequest(method, scheme+replica+path, nil)
	if err != nil {
		return harness.Response{}, err
	}
	if token, err := os.ReadFile(filepath.Join(l.dir, "ci.token")); err == nil {
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	resp, err := l.client.Do(r)
	if err != nil {
		return harness.Response{}, err
	}
	return harness.ReadResponse(resp)
}

func (l *load) everywhere(check func(replica string) error) error {
	var errs []error
	for _, replica := range l.replicas {
		errs = append(errs, check(replica))
	}
	return errors.Join(errs...)
}

// allReady returns nil when every replica is ready.
func (l *load) allReady() error {
	return l.everywhere(func(replica string) error {
		return harness.Call(l.client, http.MethodGet, "http://"+replica+"/readyz", "", nil)
	})
}

// hasNsqd returns nil when every replica lists both nsqds.
func (l *load) hasNsqd() error {
	return l.everywhere(func(replica string) error {
		a, err := l.request(http.MethodGet, replica, "/lookup?topic=orders")
		if err != nil {
			return err
		}
		return checkLookup(a, true, []string{l.steady, l.realKey()})
	})
}

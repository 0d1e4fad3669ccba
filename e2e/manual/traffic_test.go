package manual

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// repeat calls do at the given interval, and fails the test on the first error. The returned function
// stops it, and also runs when the test ends.
func (s *site) repeat(interval time.Duration, do func() error) (stop func()) {
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			if err := do(); err != nil {
				s.t.Errorf("%s: %v", time.Now().Format(time.StampMilli), err)
				return
			}
			select {
			case <-done:
				return
			case <-time.After(interval):
			}
		}
	})
	stop = sync.OnceFunc(func() {
		close(done)
		wg.Wait()
	})
	s.t.Cleanup(stop)
	return stop
}

// client sends HTTP requests into a site, and follows redirects to HTTPS.
type client struct {
	scheme string
	token  string
	http   *http.Client
}

func (s *site) newClient(scheme string, config *tls.Config) client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		host, port, _ := strings.Cut(address, ":")
		return s.lab.Dial(ctx, network, s.on(host).node.IP+":"+port)
	}
	transport := &http.Transport{DialContext: dial, TLSClientConfig: config, DisableKeepAlives: true}
	return client{scheme: scheme, http: &http.Client{Transport: transport, Timeout: settleTimeout}}
}

// newAdminClient returns a client that trusts caFile and presents the admin certificate in certs/ on
// the workstation.
func (s *site) newAdminClient(scheme, caFile string) client {
	s.t.Helper()
	home := func(name string) []byte { return []byte(s.admin.read("/var/home/" + name)) }
	certificate, err := tls.X509KeyPair(home("certs/admin.pem"), home("certs/admin-key.pem"))
	must(s.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(home(caFile))
	return s.newClient(scheme, &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}})
}

var errUnavailable = errors.New("unavailable")

// do returns the body of a 200 response. The error wraps errUnavailable if the server is stopping,
// stopped or not ready.
func (c client) do(method, target, body string) ([]byte, error) {
	request, err := http.NewRequest(method, c.scheme+"://"+target, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	response, err := c.http.Do(request)
	if err != nil {
		if isDown(err) {
			err = fmt.Errorf("%w: %w", errUnavailable, err)
		}
		return nil, err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	switch response.StatusCode {
	case http.StatusOK:
		return data, err
	case http.StatusServiceUnavailable:
		return nil, fmt.Errorf("%w: %s %s: %s", errUnavailable, method, target, data)
	default:
		return nil, fmt.Errorf("%s %s: %s: %s", method, target, response.Status, data)
	}
}

func isDown(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		strings.HasSuffix(err.Error(), "server closed idle connection")
}

// keepBusy makes an nsqd send commands to its lookupds, so that it reconnects to a restarted one
// immediately. An idle nsqd takes up to 30 seconds.
func (s *site) keepBusy(nsqd string) (stop func()) {
	c, n := s.newClient("http", nil), 0
	return s.repeat(250*time.Millisecond, func() error {
		// If the name were always the same, shadow could catch it in several polls and report it.
		n++
		query := fmt.Sprintf("?topic=orders&channel=busy-%d%%23ephemeral", n)
		_, createErr := c.do(http.MethodPost, nsqd+":4151/channel/create"+query, "")
		_, deleteErr := c.do(http.MethodPost, nsqd+":4151/channel/delete"+query, "")
		return errors.Join(createErr, deleteErr)
	})
}

// publish keeps an nsqd busy and publishes to its topic orders. The returned function stops both, and
// checks that the channel billing, which nobody reads, holds every message.
func (s *site) publish(nsqd string) (check func()) {
	c, sent := s.newClient("http", nil), 0
	stopBusy := s.keepBusy(nsqd)
	stopPublishing := s.repeat(100*time.Millisecond, func() error {
		sent++
		_, err := c.do(http.MethodPost, nsqd+":4151/mpub?topic=orders", "order")
		return err
	})
	return func() {
		s.t.Helper()
		stopPublishing()
		stopBusy()
		s.admin.prints("curl -fsS '"+nsqd+":4151/stats?format=json&topic=orders&channel=billing' | "+
			"jq '.topics[].channels[].depth'", strconv.Itoa(sent))
	}
}

// traffic checks that a procedure causes no downtime. It fails the test if a replica rejects a request,
// omits nsqd1 from a lookup, or is unavailable outside of a restart.
type traffic struct {
	site       *site
	next       atomic.Int64 // next rotates requests among the replicas.
	restarting atomic.Bool

	// mu is held for reading during each round of requests, and for writing to reconfigure the clients.
	mu     sync.RWMutex
	client client
}

// startTraffic starts a consumer that polls for the topic orders.
func (s *site) startTraffic() (tr *traffic, stop func()) {
	tr = &traffic{site: s, client: s.newClient("http", nil)}
	stopBusy := s.keepBusy("nsqd1")
	stopPolling := s.repeat(50*time.Millisecond, tr.lookUp)
	return tr, func() {
		stopPolling()
		stopBusy()
	}
}

// use switches to another client once the requests in flight have finished.
func (tr *traffic) use(c client) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.client = c
}

// restart follows a block that restarts replicas, and waits until the cluster has recovered.
func (tr *traffic) restart(block string) {
	tr.site.t.Helper()
	tr.whileRestarting(func() { tr.site.admin.follow(block) })
}

func (tr *traffic) whileRestarting(do func()) {
	tr.site.t.Helper()
	tr.restarting.Store(true)
	do()
	tr.site.awaitVoters(replicas...)
	tr.restarting.Store(false)
}

// ask sends a request to the next replica, and fails over to the others during a restart.
func (tr *traffic) ask(method, path string) (body []byte, err error) {
	first := int(tr.next.Add(1))
	for i := range replicas {
		wasRestarting := tr.restarting.Load()
		body, err = tr.client.do(method, replicas[(first+i)%len(replicas)]+":4161"+path, "")
		mayFailOver := wasRestarting || tr.restarting.Load()
		if !errors.Is(err, errUnavailable) || !mayFailOver {
			break
		}
	}
	return body, err
}

func (tr *traffic) lookUp() error {
	tr.mu.RLock()
	defer tr.mu.RUnlock()
	body, err := tr.ask(http.MethodGet, "/lookup?topic=orders")
	if err != nil {
		return err
	}
	type producer struct {
		Address string `json:"broadcast_address"`
	}
	var got struct {
		Channels  []string
		Producers []producer
	}
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	if !slices.Contains(got.Channels, "billing") || !slices.Contains(got.Producers, producer{Address: "nsqd1"}) {
		return fmt.Errorf("incomplete lookup: %s", body)
	}
	return nil
}

// declareAndPublish declares a topic with two channels, and publishes its first message on an nsqd. It
// returns an error unless each channel gets the message.
func (tr *traffic) declareAndPublish(nsqd string) error {
	tr.mu.RLock()
	defer tr.mu.RUnlock()
	query := fmt.Sprint("?topic=ci-", tr.next.Add(1))
	channels := []string{"archive", "kept"}
	for _, channel := range channels {
		if _, err := tr.ask(http.MethodPost, "/channel/create"+query+"&channel="+channel); err != nil {
			return err
		}
	}
	plain := tr.site.newClient("http", nil)
	if _, err := plain.do(http.MethodPost, nsqd+":4151/pub"+query, "first"); err != nil {
		return err
	}
	for deadline := time.Now().Add(settleTimeout); ; <-time.After(20 * time.Millisecond) {
		stats, err := plain.do(http.MethodGet, nsqd+":4151/stats"+query+"&format=json", "")
		switch {
		case err != nil:
			return err
		case strings.Count(string(stats), `"channel_name":`) != len(channels):
			return fmt.Errorf("%s created a topic without its channels: %s", nsqd, stats)
		case len(depthOfOne.FindAll(stats, -1)) == len(channels):
			return nil
		case time.Now().After(deadline):
			return fmt.Errorf("a channel on %s lacks the message: %s", nsqd, stats)
		}
	}
}

var depthOfOne = regexp.MustCompile(`"channel_name":"\w+","depth":1,`)

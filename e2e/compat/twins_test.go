package compat

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// difference is the error for a request to which raftlookupd and nsqlookupd respond differently.
type difference struct{ to, nsqlookupd, raftlookupd string }

func (d *difference) Error() string {
	return fmt.Sprintf("responses to %s differ\n--- nsqlookupd\n%s\n--- raftlookupd\n%s",
		d.to, d.nsqlookupd, d.raftlookupd)
}

// compare returns a *difference if the two responses are not equal.
func compare(to, nsqlookupd, raftlookupd string) error {
	if nsqlookupd == raftlookupd {
		return nil
	}
	return &difference{to, nsqlookupd, raftlookupd}
}

// twins are an nsqlookupd and a raftlookupd that receive the same requests.
type twins struct {
	oracle, ours *harness.Lookupd
}

func startTwins(t *testing.T, args ...string) twins {
	t.Helper()
	return twins{harness.StartNsqlookupd(t, args...), harness.StartRaftlookupd(t, args...)}
}

// both calls f for each twin and stops at the first error.
func (w twins) both(f func(*harness.Lookupd) error) error {
	for _, l := range []*harness.Lookupd{w.oracle, w.ours} {
		if err := f(l); err != nil {
			return fmt.Errorf("%s: %w", l.Name, err)
		}
	}
	return nil
}

// readWait returns how long a read in raftlookupd waits for acknowledged changes to be applied. A read
// that took longer, as on a slow disk, may be stale, so request repeats it.
func readWait(target string) time.Duration {
	if target == "/debug" {
		// After this long, a read adds the pending registrations itself, but not which nsqds have a channel.
		return 10 * time.Millisecond
	}
	return 250 * time.Millisecond
}

// request sends the same request to both twins and compares the responses.
func (w twins) request(method, target, body string) error {
	theirs, _, err := timedRequest(w.oracle, method, target, body)
	if err != nil {
		return err
	}
	path, _, _ := strings.Cut(target, "?")
	for start := time.Now(); ; {
		ours, took, err := timedRequest(w.ours, method, target, body)
		if err != nil {
			return err
		}
		differ := compare(fmt.Sprintf("%s %s (after %v)", method, target, took),
			canonicalResponse(path, theirs), canonicalResponse(path, ours))
		mayBeStale := method == http.MethodGet && (took >= readWait(target) || isUnconfirmed(ours))
		if differ == nil || !mayBeStale || time.Since(start) > harness.Timeout {
			return differ
		}
	}
}

// isUnconfirmed reports whether a response to /channels says that no quorum has confirmed it in time.
func isUnconfirmed(a harness.Response) bool {
	return a.Header.Get("X-Raftlookup-Unconfirmed") != "" ||
		(a.Status == http.StatusServiceUnavailable && strings.Contains(string(a.Body), "NOT_CONFIRMED"))
}

// timedRequest sends a request, and returns the response and its latency.
func timedRequest(l *harness.Lookupd, method, target, body string) (harness.Response, time.Duration, error) {
	start := time.Now()
	a, err := harness.Request(l.Client, method, "http://"+l.HTTP+target, body)
	if err != nil {
		return a, 0, fmt.Errorf("%s: %s %s: %w", l.Name, method, target, err)
	}
	return a, time.Since(start), nil
}

// rawRequest sends raw bytes to both HTTP ports, for requests that net/http would not produce.
func (w twins) rawRequest(text string) error {
	var got []string
	err := w.both(func(l *harness.Lookupd) error {
		a, err := rawRequest(l.HTTP, text)
		got = append(got, canonicalResponse("", a))
		return err
	})
	if err != nil {
		return fmt.Errorf("request %q: %w", text, err)
	}
	return compare(fmt.Sprintf("%q", text), got[0], got[1])
}

func rawRequest(address, text string) (harness.Response, error) {
	c, err := net.DialTimeout("tcp", address, nsqdconn.ResponseTimeout)
	if err != nil {
		return harness.Response{}, err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(nsqdconn.ResponseTimeout)); err != nil {
		return harness.Response{}, err
	}
	if _, err := c.Write([]byte(text)); err != nil {
		return harness.Response{}, err
	}
	method, _, _ := strings.Cut(text, " ")
	resp, err := http.ReadResponse(bufio.NewReader(c), &http.Request{Method: method})
	if err != nil {
		return harness.Response{}, err
	}
	return harness.ReadResponse(resp)
}

// listings compares /topics, /nodes and /debug, and then /lookup and /channels for the topics in
// more and all topics that nsqlookupd knows.
func (w twins) listings(more ...string) error {
	for _, target := range []string{"/topics", "/nodes", "/debug"} {
		if err := w.request(http.MethodGet, target, ""); err != nil {
			return err
		}
	}
	topics, err := w.knownTopics(more)
	if err != nil {
		return err
	}
	for topic := range topics {
		query := "?topic=" + url.QueryEscape(topic)
		if err := w.request(http.MethodGet, "/lookup"+query, ""); err != nil {
			return err
		}
		if err := w.request(http.MethodGet, "/channels"+query, ""); err != nil {
			return err
		}
	}
	return nil
}

func (w twins) knownTopics(more []string) (map[string]bool, error) {
	known := map[string]bool{}
	for _, topic := range more {
		known[topic] = true
	}
	listed, err := w.oracle.Topics()
	if err != nil {
		return nil, err
	}
	for _, topic := range listed {
		known[topic] = true
	}
	rows, err := w.oracle.DebugRows()
	for row := range rows {
		if parts := strings.Split(row, ":"); parts[0] != "client" {
			known[parts[1]] = true
		}
	}
	return known, err
}

var errNotEmpty = errors.New("registry is not empty after a reset")

// reset empties both registries. All connections must be closed.
func (w twins) reset() error {
	return w.both(func(l *harness.Lookupd) error {
		if err := l.Post("/topic/delete?topic=*"); err != nil {
			return err
		}
		return harness.Poll(harness.Timeout, func() error {
			topics, err := l.Topics()
			if err != nil {
				return err
			}
			rows, err := l.DebugRows()
			if err != nil {
				return err
			}
			if len(topics) > 0 || len(rows) > 0 {
				return fmt.Errorf("%w: topics %v, rows %v", errNotEmpty, topics, rows)
			}
			return nil
		})
	})
}

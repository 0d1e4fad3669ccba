package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// TestNsqlookupdTests repeats NSQ's own tests of nsqlookupd against a replica (nsqio/nsq v1.3.0,
// nsqlookupd/http_test.go and nsqlookupd_test.go). The subtests keep their original names. They use
// HTTP where the originals inspect memory, and poll where the originals sleep.
func TestNsqlookupdTests(t *testing.T) {
	t.Parallel()
	l := harness.StartRaftlookupd(t, "-tombstone-lifetime", lifetime.String(), "-inactive-producer-timeout", "5s")
	for _, test := range []struct {
		name string
		run  func(*testing.T, *harness.Lookupd)
	}{
		{"TestPing", nsqPing},
		{"TestInfo", nsqInfo},
		{"TestCreateTopic", nsqCreateTopic},
		{"TestDeleteTopic", nsqDeleteTopic},
		{"TestGetChannels", nsqGetChannels},
		{"TestCreateChannel", nsqCreateChannel},
		{"TestDeleteChannel", nsqDeleteChannel},
		{"TestBasicLookupd", nsqBasicLookupd},
		{"TestChannelUnregister", nsqChannelUnregister},
		{"TestTombstoneRecover", nsqTombstoneRecover},
		{"TestTombstoneUnregister", nsqTombstoneUnregister},
		{"TestTombstonedNodes", nsqTombstonedNodes},
		{"TestInactiveNodes", nsqInactiveNodes},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, l) })
	}
}

// expect fails the test unless the response has exactly this status and body.
func expect(t *testing.T, l *harness.Lookupd, method, path string, status int, body string) {
	t.Helper()
	a, err := harness.Request(l.Client, method, "http://"+l.HTTP+path, "")
	if err != nil {
		t.Fatal(err)
	}
	if a.Status != status || string(a.Body) != body {
		t.Errorf("%s %s: %d %s, want %d %s", method, path, a.Status, a.Body, status, body)
	}
}

// expectError fails the test unless a POST to path returns this status and error message.
func expectError(t *testing.T, l *harness.Lookupd, path string, status int, message string) {
	t.Helper()
	expect(t, l, http.MethodPost, path, status, fmt.Sprintf(`{"message":%q}`, message))
}

func nsqPing(t *testing.T, l *harness.Lookupd) { expect(t, l, http.MethodGet, "/ping", 200, "OK") }

// nsqInfo compares the version in /info with that of the real nsqlookupd.
func nsqInfo(t *testing.T, l *harness.Lookupd) {
	out, err := exec.Command(harness.Program("nsqlookupd"), "-version").Output()
	if err != nil {
		t.Fatal(err)
	}
	var info struct {
		Version string `json:"version"`
	}
	if err := l.Get("/info", &info); err != nil {
		t.Fatal(err)
	}
	if want := "nsqlookupd v" + info.Version + " "; !strings.HasPrefix(string(out), want) {
		t.Errorf("/info reports version %q, but the real nsqlookupd reports %q", info.Version, out)
	}
	c, err := nsqdconn.Open(l.TCP)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	greeting, err := c.Identify(nsqdconn.Identity("nsqd-info", 4150, 4151))
	if err != nil {
		t.Fatal(err)
	}
	identified := info
	if err := json.Unmarshal([]byte(greeting), &identified); err != nil || identified != info {
		t.Errorf("IDENTIFY response = %s, %v; /info reports version %s", greeting, err, info.Version)
	}
}

func nsqCreateTopic(t *testing.T, l *harness.Lookupd) {
	expectError(t, l, "/topic/create", 400, "MISSING_ARG_TOPIC")
	expectError(t, l, "/topic/create?topic=sampletopicA1$", 400, "INVALID_ARG_TOPIC")
	expect(t, l, http.MethodPost, "/topic/create?topic=sampletopicA1", 200, "")
}

func nsqDeleteTopic(t *testing.T, l *harness.Lookupd) {
	expectError(t, l, "/topic/delete", 400, "MISSING_ARG_TOPIC")
	for _, create := range []string{"/topic/create?topic=sampletopicA2",
		"/channel/create?topic=sampletopicA2&channel=foobar"} {
		expect(t, l, http.MethodPost, create, 200, "")
		expect(t, l, http.MethodPost, "/topic/delete?topic=sampletopicA2", 200, "")
		expect(t, l, http.MethodGet, "/lookup?topic=sampletopicA2", 404, `{"message":"TOPIC_NOT_FOUND"}`)
	}
}

func nsqGetChannels(t *testing.T, l *harness.Lookupd) {
	expect(t, l, http.MethodGet, "/channels", 400, `{"message":"MISSING_ARG_TOPIC"}`)
	expect(t, l, http.MethodPost, "/topic/create?topic=sampletopicA3", 200, "")
	expect(t, l, http.MethodGet, "/channels?topic=sampletopicA3", 200, `{"channels":[]}`)
	expect(t, l, http.MethodPost, "/channel/create?topic=sampletopicB3&channel=foobar", 200, "")
	expect(t, l, http.MethodGet, "/channels?topic=sampletopicB3", 200, `{"channels":["foobar"]}`)
}

// checkChannelArguments checks the responses to invalid arguments, which TestCreateChannel and
// TestDeleteChannel have in common.
func checkChannelArguments(t *testing.T, l *harness.Lookupd, path string) {
	t.Helper()
	expectError(t, l, path, 400, "MISSING_ARG_TOPIC")
	expectError(t, l, path+"?topic=sampletopicB4$", 400, "INVALID_ARG_TOPIC")
	expectError(t, l, path+"?topic=sampletopicB4", 400, "MISSING_ARG_CHANNEL")
	expectError(t, l, path+"?topic=sampletopicB4&channel=foobar$", 400, "INVALID_ARG_CHANNEL")
}

func nsqCreateChannel(t *testing.T, l *harness.Lookupd) {
	checkChannelArguments(t, l, "/channel/create")
	expect(t, l, http.MethodPost, "/channel/create?topic=sampletopicB4&channel=foobar", 200, "")
}

func nsqDeleteChannel(t *testing.T, l *harness.Lookupd) {
	const path = "/channel/delete?topic=sampletopicB5&channel=foobar"
	checkChannelArguments(t, l, "/channel/delete")
	expectError(t, l, path, 404, "CHANNEL_NOT_FOUND")
	expect(t, l, http.MethodPost, "/channel/create?topic=sampletopicB5&channel=foobar", 200, "")
	expect(t, l, http.MethodPost, path, 200, "")
}

// leave closes an nsqd's connection, and waits until the lookupd has removed it.
func leave(t *testing.T, c *nsqdconn.Conn, l *harness.Lookupd, key string) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return l.HasForgotten(key) })
}

func nsqBasicLookupd(t *testing.T, l *harness.Lookupd) {
	const topic, key = "connectmsg", "ip.address:5000"
	c, err := nsqdconn.Open(l.TCP)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Identify(nsqdconn.Identity("ip.address", 5000, 5555)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.ExpectOK("REGISTER "+topic+" channel1"), l.HasNodes(key),
		l.HasProducers(topic, key)); err != nil {
		t.Error(err)
	}
	if topics, err := l.Topics(); err != nil || !slices.Contains(topics, topic) {
		t.Errorf("topics %v, %v", topics, err)
	}
	if a, err := l.Lookup(topic); err != nil || len(a.Producers) != 1 || a.Producers[0].HTTPPort != 5555 {
		t.Errorf("/lookup: %+v, %v", a, err)
	}
	leave(t, c, l, key)
	if a, err := l.Lookup(topic); err != nil || len(a.Producers) != 0 ||
		!slices.Equal(a.Channels, []string{"channel1"}) {
		t.Errorf("/lookup after the nsqd left: %+v, %v", a, err)
	}
}

func nsqChannelUnregister(t *testing.T, l *harness.Lookupd) {
	const topic, key = "channel_unregister", "nsqd-u:4150"
	c := harness.MustConnect(t, l, "nsqd-u", topic+" ch1")
	if err := errors.Join(c.ExpectOK("UNREGISTER "+topic+" ch1"), l.HasProducers(topic, key)); err != nil {
		t.Error(err)
	}
	if channels, err := l.Channels(topic); err != nil || !slices.Equal(channels, []string{"ch1"}) {
		t.Errorf("channels = %v, %v; want the channel to outlive its nsqd", channels, err)
	}
	leave(t, c, l, key)
}

func nsqTombstoneRecover(t *testing.T, l *harness.Lookupd) {
	const topic, key = "tombstone_recover", "nsqd-r:4150"
	c := harness.MustConnect(t, l, "nsqd-r", topic+" channel1", topic+"2 channel2")
	beforeExpiry(t, func() error {
		expect(t, l, http.MethodPost, "/topic/tombstone?topic="+topic+"&node=nsqd-r:4151", 200, "")
		return errors.Join(c.ExpectOK("PING"), l.HasProducers(topic), l.HasProducers(topic+"2", key))
	})
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(c.ExpectOK("PING"), l.HasProducers(topic, key))
	})
	leave(t, c, l, key)
}

// nsqTombstoneUnregister tombstones a second topic after the first. Once the second tombstone has
// expired, the first must have expired too.
func nsqTombstoneUnregister(t *testing.T, l *harness.Lookupd) {
	const topic, key = "tombstone_unregister", "nsqd-t:4150"
	c := harness.MustConnect(t, l, "nsqd-t", topic+" channel1", topic+"2 channel2")
	beforeExpiry(t, func() error {
		expect(t, l, http.MethodPost, "/topic/tombstone?topic="+topic+"&node=nsqd-t:4151", 200, "")
		expect(t, l, http.MethodPost, "/topic/tombstone?topic="+topic+"2&node=nsqd-t:4151", 200, "")
		return l.HasProducers(topic)
	})
	if err := c.ExpectOK("UNREGISTER " + topic); err != nil {
		t.Error(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(c.ExpectOK("PING"), l.HasProducers(topic+"2", key))
	})
	if err := l.HasProducers(topic); err != nil {
		t.Error(err)
	}
	leave(t, c, l, key)
}

func nsqTombstonedNodes(t *testing.T, l *harness.Lookupd) {
	const topic = "tombstoned_nodes"
	c := harness.MustConnect(t, l, "nsqd-n", topic+" channel1")
	if err := hasTombstone(l, topic, false); err != nil {
		t.Error(err)
	}
	beforeExpiry(t, func() error {
		expect(t, l, http.MethodPost, "/topic/tombstone?topic="+topic+"&node=nsqd-n:4151", 200, "")
		return errors.Join(c.ExpectOK("PING"), hasTombstone(l, topic, true))
	})
	leave(t, c, l, "nsqd-n:4150")
}

func nsqInactiveNodes(t *testing.T, l *harness.Lookupd) {
	const topic, key = "inactive_nodes", "nsqd-i:4150"
	began := time.Now()
	harness.MustConnect(t, l, "nsqd-i", topic+" channel1")
	if err := l.HasNodes(key); err != nil && time.Since(began) < 5*time.Second {
		t.Error(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return l.HasNodes() })
}

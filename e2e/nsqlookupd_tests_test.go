package e2e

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
)

// TestNsqlookupdTests repeats NSQ's own tests of nsqlookupd on a replica (nsqio/nsq v1.3.0, nsqlookupd/http_test.go and
// nsqlookupd_test.go). The subtests keep the names of the originals. They read over HTTP what the originals read from
// memory, and poll where the originals sleep.
func TestNsqlookupdTests(t *testing.T) {
	t.Parallel()
	l := startRaftlookupd(t, "-tombstone-lifetime", lifetime.String(), "-inactive-producer-timeout", "5s")
	for _, test := range []struct {
		name string
		run  func(*testing.T, *lookupd)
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

// expect fails the test unless a request is answered with this status and body.
func (l *lookupd) expect(t *testing.T, method, path string, status int, body string) {
	t.Helper()
	a, err := request(l.client, method, "http://"+l.http+path, "")
	if err != nil {
		t.Fatal(err)
	}
	if a.Status != status || string(a.Body) != body {
		t.Errorf("%s %s: %d %s, want %d %s", method, path, a.Status, a.Body, status, body)
	}
}

// refuses fails the test unless a POST is answered with this status and message.
func (l *lookupd) refuses(t *testing.T, path string, status int, message string) {
	t.Helper()
	l.expect(t, http.MethodPost, path, status, fmt.Sprintf(`{"message":%q}`, message))
}

func nsqPing(t *testing.T, l *lookupd) { l.expect(t, http.MethodGet, "/ping", 200, "OK") }

// nsqInfo compares the version in /info with that of the real nsqlookupd.
func nsqInfo(t *testing.T, l *lookupd) {
	out, err := exec.Command(program("nsqlookupd"), "-version").Output()
	if err != nil {
		t.Fatal(err)
	}
	var info struct {
		Version string `json:"version"`
	}
	if err := l.get("/info", &info); err != nil {
		t.Fatal(err)
	}
	if want := "nsqlookupd v" + info.Version + " "; !strings.HasPrefix(string(out), want) {
		t.Errorf("/info says version %q, the real nsqlookupd %q", info.Version, out)
	}
	c, err := open(l.tcp)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	greeting, err := c.identify(identity("nsqd-info", 4150, 4151))
	if err != nil {
		t.Fatal(err)
	}
	identified := info
	if err := json.Unmarshal([]byte(greeting), &identified); err != nil || identified != info {
		t.Errorf("IDENTIFY is answered %s, %v; /info says version %s", greeting, err, info.Version)
	}
}

func nsqCreateTopic(t *testing.T, l *lookupd) {
	l.refuses(t, "/topic/create", 400, "MISSING_ARG_TOPIC")
	l.refuses(t, "/topic/create?topic=sampletopicA1$", 400, "INVALID_ARG_TOPIC")
	l.expect(t, http.MethodPost, "/topic/create?topic=sampletopicA1", 200, "")
}

func nsqDeleteTopic(t *testing.T, l *lookupd) {
	l.refuses(t, "/topic/delete", 400, "MISSING_ARG_TOPIC")
	for _, create := range []string{"/topic/create?topic=sampletopicA2",
		"/channel/create?topic=sampletopicA2&channel=foobar"} {
		l.expect(t, http.MethodPost, create, 200, "")
		l.expect(t, http.MethodPost, "/topic/delete?topic=sampletopicA2", 200, "")
		l.expect(t, http.MethodGet, "/lookup?topic=sampletopicA2", 404, `{"message":"TOPIC_NOT_FOUND"}`)
	}
}

func nsqGetChannels(t *testing.T, l *lookupd) {
	l.expect(t, http.MethodGet, "/channels", 400, `{"message":"MISSING_ARG_TOPIC"}`)
	l.expect(t, http.MethodPost, "/topic/create?topic=sampletopicA3", 200, "")
	l.expect(t, http.MethodGet, "/channels?topic=sampletopicA3", 200, `{"channels":[]}`)
	l.expect(t, http.MethodPost, "/channel/create?topic=sampletopicB3&channel=foobar", 200, "")
	l.expect(t, http.MethodGet, "/channels?topic=sampletopicB3", 200, `{"channels":["foobar"]}`)
}

// refusesChannelArguments checks the answers to wrong arguments, with which TestCreateChannel and TestDeleteChannel
// begin.
func (l *lookupd) refusesChannelArguments(t *testing.T, path string) {
	t.Helper()
	l.refuses(t, path, 400, "MISSING_ARG_TOPIC")
	l.refuses(t, path+"?topic=sampletopicB4$", 400, "INVALID_ARG_TOPIC")
	l.refuses(t, path+"?topic=sampletopicB4", 400, "MISSING_ARG_CHANNEL")
	l.refuses(t, path+"?topic=sampletopicB4&channel=foobar$", 400, "INVALID_ARG_CHANNEL")
}

func nsqCreateChannel(t *testing.T, l *lookupd) {
	l.refusesChannelArguments(t, "/channel/create")
	l.expect(t, http.MethodPost, "/channel/create?topic=sampletopicB4&channel=foobar", 200, "")
}

func nsqDeleteChannel(t *testing.T, l *lookupd) {
	const path = "/channel/delete?topic=sampletopicB5&channel=foobar"
	l.refusesChannelArguments(t, "/channel/delete")
	l.refuses(t, path, 404, "CHANNEL_NOT_FOUND")
	l.expect(t, http.MethodPost, "/channel/create?topic=sampletopicB5&channel=foobar", 200, "")
	l.expect(t, http.MethodPost, path, 200, "")
}

// leave closes an nsqd's connection, and waits until the lookupd has removed it.
func (c *conn) leave(t *testing.T, l *lookupd, key string) {
	t.Helper()
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error { return l.forgot(key) })
}

func nsqBasicLookupd(t *testing.T, l *lookupd) {
	const topic, key = "connectmsg", "ip.address:5000"
	c, err := open(l.tcp)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.identify(identity("ip.address", 5000, 5555)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.expectOK("REGISTER "+topic+" channel1"), l.hasNodes(key),
		l.hasProducers(topic, key)); err != nil {
		t.Error(err)
	}
	if topics, err := l.topics(); err != nil || !slices.Contains(topics, topic) {
		t.Errorf("topics %v, %v", topics, err)
	}
	if a, err := l.lookup(topic); err != nil || len(a.Producers) != 1 || a.Producers[0].HTTPPort != 5555 {
		t.Errorf("/lookup: %+v, %v", a, err)
	}
	c.leave(t, l, key)
	if a, err := l.lookup(topic); err != nil || len(a.Producers) != 0 ||
		!slices.Equal(a.Channels, []string{"channel1"}) {
		t.Errorf("/lookup after the nsqd left: %+v, %v", a, err)
	}
}

func nsqChannelUnregister(t *testing.T, l *lookupd) {
	const topic, key = "channel_unregister", "nsqd-u:4150"
	c := mustConnect(t, l, "nsqd-u", topic+" ch1")
	if err := errors.Join(c.expectOK("UNREGISTER "+topic+" ch1"), l.hasProducers(topic, key)); err != nil {
		t.Error(err)
	}
	if channels, err := l.channels(topic); err != nil || !slices.Equal(channels, []string{"ch1"}) {
		t.Errorf("channels %v, %v; a channel outlives its nsqd", channels, err)
	}
	c.leave(t, l, key)
}

func nsqTombstoneRecover(t *testing.T, l *lookupd) {
	const topic, key = "tombstone_recover", "nsqd-r:4150"
	c := mustConnect(t, l, "nsqd-r", topic+" channel1", topic+"2 channel2")
	l.expect(t, http.MethodPost, "/topic/tombstone?topic="+topic+"&node=nsqd-r:4151", 200, "")
	if err := errors.Join(l.hasProducers(topic), l.hasProducers(topic+"2", key)); err != nil {
		t.Error(err)
	}
	eventually(t, patience, func() error { return l.hasProducers(topic, key) })
	c.leave(t, l, key)
}

// nsqTombstoneUnregister tombstones a second topic later. When that tombstone has ended, the first one has ended too.
func nsqTombstoneUnregister(t *testing.T, l *lookupd) {
	const topic, key = "tombstone_unregister", "nsqd-t:4150"
	c := mustConnect(t, l, "nsqd-t", topic+" channel1", topic+"2 channel2")
	l.expect(t, http.MethodPost, "/topic/tombstone?topic="+topic+"&node=nsqd-t:4151", 200, "")
	l.expect(t, http.MethodPost, "/topic/tombstone?topic="+topic+"2&node=nsqd-t:4151", 200, "")
	if err := errors.Join(l.hasProducers(topic), c.expectOK("UNREGISTER "+topic)); err != nil {
		t.Error(err)
	}
	eventually(t, patience, func() error { return l.hasProducers(topic+"2", key) })
	if err := l.hasProducers(topic); err != nil {
		t.Error(err)
	}
	c.leave(t, l, key)
}

func nsqTombstonedNodes(t *testing.T, l *lookupd) {
	const topic = "tombstoned_nodes"
	c := mustConnect(t, l, "nsqd-n", topic+" channel1")
	if err := l.hasTombstone(topic, false); err != nil {
		t.Error(err)
	}
	l.expect(t, http.MethodPost, "/topic/tombstone?topic="+topic+"&node=nsqd-n:4151", 200, "")
	if err := l.hasTombstone(topic, true); err != nil {
		t.Error(err)
	}
	c.leave(t, l, "nsqd-n:4150")
}

func nsqInactiveNodes(t *testing.T, l *lookupd) {
	const topic, key = "inactive_nodes", "nsqd-i:4150"
	began := time.Now()
	mustConnect(t, l, "nsqd-i", topic+" channel1")
	if err := l.hasNodes(key); err != nil && time.Since(began) < 5*time.Second {
		t.Error(err)
	}
	eventually(t, patience, func() error { return l.hasNodes() })
}

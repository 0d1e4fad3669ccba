package compat

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestNsqadminTests repeats NSQ's own tests of nsqadmin (nsqio/nsq v1.3.0, nsqadmin/http_test.go)
// against three replicas. The subtests keep their original names. Each request must succeed without
// a warning and take effect on every replica and nsqd.
func TestNsqadminTests(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	c := harness.NewCluster(t, 3)
	s := &adminFixture{
		Cluster: c,
		nsqds: []*harness.Nsqd{harness.StartNsqdFor(t, c.TCPAddresses()...),
			harness.StartNsqdFor(t, c.TCPAddresses()[1])},
	}
	s.admin = harness.StartNsqadmin(t, c.Replicas[0].Lookupd, c.Replicas[1].Lookupd, c.Replicas[2].Lookupd)
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasNodes(s.nsqds[0].TCP, s.nsqds[1].TCP) })
	})
	for _, test := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"TestHTTPTopicsGET", s.lists},
		{"TestHTTPNodesSingleGET", s.showsNode},
		{"TestHTTPCreateTopicPOST", s.createsTopic},
		{"TestHTTPCreateTopicChannelPOST", s.createsChannel},
		{"TestHTTPTombstoneTopicNodePOST", s.tombstones},
		{"TestHTTPDeleteTopicPOST", s.deletesTopic},
		{"TestHTTPDeleteChannelPOST", s.deletesChannels},
		{"TestHTTPPauseTopicPOST", s.pauses},
		{"TestHTTPEmptyTopicPOST", s.empties},
	} {
		t.Run(test.name, test.run)
	}
}

type adminFixture struct {
	*harness.Cluster
	nsqds []*harness.Nsqd
	admin *harness.Nsqadmin
}

// request sends a request to nsqadmin, which must succeed without a warning.
func (s *adminFixture) request(t *testing.T, method, path, body string) harness.AdminResponse {
	t.Helper()
	var a harness.AdminResponse
	if err := s.admin.Do(method, path, body, &a); err != nil {
		t.Error(err)
	}
	return a
}

// createOnNsqds creates topic, and channel unless it is empty, on both nsqds. It waits until all
// replicas list them.
func (s *adminFixture) createOnNsqds(t *testing.T, topic, channel string) {
	t.Helper()
	query := "?topic=" + url.QueryEscape(topic)
	for _, n := range s.nsqds {
		if err := n.Post("/topic/create"+query, ""); err != nil {
			t.Fatal(err)
		}
		if channel == "" {
			continue
		}
		if err := n.Post("/channel/create"+query+"&channel="+url.QueryEscape(channel), ""); err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return s.CheckAll(func(l *harness.Lookupd) error {
			return errors.Join(l.HasProducers(topic, s.nsqds[0].TCP, s.nsqds[1].TCP), l.HasChannel(topic, channel))
		})
	})
}

func (s *adminFixture) lists(t *testing.T) {
	s.createOnNsqds(t, "listed", "ch")
	if a := s.request(t, http.MethodGet, "/api/topics", ""); string(a.Topics) != `["listed"]` {
		t.Errorf("topics %s", a.Topics)
	}
	if a := s.request(t, http.MethodGet, "/api/topics/listed", ""); len(a.Nodes) != 2 || len(a.Channels) != 1 {
		t.Errorf("topic: %+v", a)
	}
	if a := s.request(t, http.MethodGet, "/api/topics/listed/ch", ""); len(a.Nodes) != 2 {
		t.Errorf("channel: %+v", a)
	}
	if a := s.request(t, http.MethodGet, "/api/nodes", ""); len(a.Nodes) != 2 {
		t.Errorf("nodes: %+v", a)
	}
	s.request(t, http.MethodGet, "/api/topics?inactive=true", "")
	s.request(t, http.MethodGet, "/api/counter", "")
}

func (s *adminFixture) showsNode(t *testing.T) {
	for _, n := range s.nsqds {
		if a := s.request(t, http.MethodGet, "/api/nodes/"+n.NodeName(), ""); len(a.Topics) == 0 {
			t.Errorf("node: %+v", a)
		}
	}
}

func (s *adminFixture) createsTopic(t *testing.T) {
	s.request(t, http.MethodPost, "/api/topics", `{"topic":"made"}`)
	if err := s.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("made") }); err != nil {
		t.Error(err)
	}
}

func (s *adminFixture) createsChannel(t *testing.T) {
	s.createOnNsqds(t, "with", "")
	s.request(t, http.MethodPost, "/api/topics", `{"topic":"with","channel":"ch"}`)
	s.request(t, http.MethodPost, "/api/topics", `{"topic":"without","channel":"ch"}`)
	if err := s.CheckAll(func(l *harness.Lookupd) error {
		return errors.Join(l.HasChannel("with", "ch"), l.HasChannel("without", "ch"))
	}); err != nil {
		t.Error(err)
	}
	for _, n := range s.nsqds {
		if err := n.HasChannels("with", "ch"); err != nil {
			t.Error(err)
		}
	}
}

func (s *adminFixture) tombstones(t *testing.T) {
	s.createOnNsqds(t, "entombed", "ch")
	s.request(t, http.MethodDelete, "/api/nodes/"+s.nsqds[0].NodeName(), `{"topic":"entombed"}`)
	if err := s.CheckAll(func(l *harness.Lookupd) error {
		return l.HasProducers("entombed", s.nsqds[1].TCP)
	}); err != nil {
		t.Error(err)
	}
	if err := errors.Join(s.nsqds[0].HasNoTopic("entombed"), s.nsqds[1].HasChannels("entombed", "ch")); err != nil {
		t.Error(err)
	}
}

func (s *adminFixture) deletesTopic(t *testing.T) {
	for _, topic := range []string{"doomed", "doomed#ephemeral"} {
		s.createOnNsqds(t, topic, "ch")
		s.request(t, http.MethodDelete, "/api/topics/"+url.PathEscape(topic), "")
		if err := s.CheckAll(func(l *harness.Lookupd) error { return l.HasNoTopic(topic) }); err != nil {
			t.Error(err)
		}
		if err := errors.Join(s.nsqds[0].HasNoTopic(topic), s.nsqds[1].HasNoTopic(topic)); err != nil {
			t.Error(err)
		}
	}
}

// deletesChannels deletes channels that exist on the nsqds, and one that exists only in the
// registry. It does so twice, to check that they can be created again.
func (s *adminFixture) deletesChannels(t *testing.T) {
	for range 2 {
		for _, channel := range []string{"ch", "ch#ephemeral"} {
			s.createOnNsqds(t, "pruned", channel)
			s.request(t, http.MethodDelete, "/api/topics/pruned/"+url.PathEscape(channel), "")
			if err := s.CheckAll(func(l *harness.Lookupd) error { return l.HasChannel("pruned", "") }); err != nil {
				t.Error(err)
			}
			if err := errors.Join(s.nsqds[0].HasChannels("pruned"), s.nsqds[1].HasChannels("pruned")); err != nil {
				t.Error(err)
			}
		}
		s.request(t, http.MethodPost, "/api/topics", `{"topic":"unheld","channel":"ch"}`)
		s.request(t, http.MethodDelete, "/api/topics/unheld/ch", "")
	}
}

// nsqdStats is the part of an nsqd's /stats that nsqadmin's actions affect.
type nsqdStats struct {
	Topics []struct {
		Paused   bool `json:"paused"`
		Depth    int  `json:"depth"`
		Channels []struct {
			Paused bool `json:"paused"`
			Depth  int  `json:"depth"`
		} `json:"channels"`
	} `json:"topics"`
}

// waitForState waits until the topic, or its only channel, has the given pause state and depth on
// both nsqds.
func (s *adminFixture) waitForState(t *testing.T, topic string, ofChannel, paused bool, depth int) {
	t.Helper()
	harness.Eventually(t, harness.Timeout, func() error {
		for _, n := range s.nsqds {
			var stats nsqdStats
			if err := n.Get("/stats?format=json&topic="+topic, &stats); err != nil {
				return err
			}
			if len(stats.Topics) != 1 || ofChannel && len(stats.Topics[0].Channels) != 1 {
				return fmt.Errorf("%s: %+v", topic, stats)
			}
			gotPaused, gotDepth := stats.Topics[0].Paused, stats.Topics[0].Depth
			if ofChannel {
				gotPaused, gotDepth = stats.Topics[0].Channels[0].Paused, stats.Topics[0].Channels[0].Depth
			}
			if gotPaused != paused || gotDepth != depth {
				return fmt.Errorf("%s, of the channel %v: paused %v, depth %d, want %v, %d",
					topic, ofChannel, gotPaused, gotDepth, paused, depth)
			}
		}
		return nil
	})
}

func (s *adminFixture) pauses(t *testing.T) {
	s.createOnNsqds(t, "paused", "ch")
	for _, of := range []struct {
		path      string
		ofChannel bool
	}{{"/api/topics/paused", false}, {"/api/topics/paused/ch", true}} {
		s.request(t, http.MethodPost, of.path, `{"action":"pause"}`)
		s.waitForState(t, "paused", of.ofChannel, true, 0)
		s.request(t, http.MethodPost, of.path, `{"action":"unpause"}`)
		s.waitForState(t, "paused", of.ofChannel, false, 0)
	}
}

func (s *adminFixture) empties(t *testing.T) {
	s.createOnNsqds(t, "full", "")
	fill := func() {
		for _, n := range s.nsqds {
			if err := n.Publish("full", "1234"); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill()
	s.waitForState(t, "full", false, false, 1)
	s.request(t, http.MethodPost, "/api/topics/full", `{"action":"empty"}`)
	s.waitForState(t, "full", false, false, 0)
	s.createOnNsqds(t, "full", "ch")
	fill()
	s.waitForState(t, "full", true, false, 1)
	s.request(t, http.MethodPost, "/api/topics/full/ch", `{"action":"empty"}`)
	s.waitForState(t, "full", true, false, 0)
}

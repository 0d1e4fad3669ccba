package simulation

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// Messages counts the messages of one topic on an Nsqd.
type Messages struct {
	// Waiting counts those that the topic holds because it is paused or has no channel.
	Waiting int64
	// Received counts those that each channel has got.
	Received map[string]int64
	Paused   bool
	// published starts again with the process.
	published int64
}

// Publish adds messages to a topic. If the topic is new, the nsqd creates it without its channels, as it does when its
// fetch has failed.
func (n *Nsqd) Publish(topic string, count int64) {
	n.Create(topic, "")
	n.change(topic, func(m *Messages) { m.Waiting, m.published = m.Waiting+count, m.published+count })
}

// SetPaused pauses or unpauses a topic, and reports whether the topic exists.
func (n *Nsqd) SetPaused(topic string, paused bool) bool {
	return n.change(topic, func(m *Messages) { m.Paused = paused })
}

// Messages returns the counts of a topic.
func (n *Nsqd) Messages(topic string) Messages {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.messages[topic]
	m.Received = maps.Clone(m.Received)
	return m
}

// Load gives a new process the topics and channels that an earlier one has stored. Call it before SetLookupds.
func (n *Nsqd) Load(earlier *Nsqd) {
	stored := slices.DeleteFunc(earlier.Registrations(), func(name string) bool {
		return strings.Contains(name, "#ephemeral")
	})
	n.mu.Lock()
	for _, name := range stored {
		n.registered[name] = true
	}
	n.mu.Unlock()
	n.LoadMessages(earlier)
}

// LoadMessages gives the nsqd's topics the pauses and messages that an earlier process has stored for them.
func (n *Nsqd) LoadMessages(earlier *Nsqd) {
	for _, topic := range n.Registrations() {
		if stored := earlier.Messages(topic); !strings.Contains(topic, " ") {
			stored.published = 0
			n.change(topic, func(m *Messages) { *m = stored })
		}
	}
}

// Intercept makes the nsqd pass each HTTP request to f, which calls serve unless the request is to fail.
func (n *Nsqd) Intercept(f func(r *http.Request, serve func())) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.intercept = f
}

// change alters the counts of a topic, and reports whether the topic exists.
func (n *Nsqd) change(topic string, f func(*Messages)) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.registered[topic] {
		return false
	}
	m := n.messages[topic]
	f(&m)
	n.messages[topic] = m
	n.deliver(topic)
	return true
}

// deliver hands the waiting messages to the channels that exist, if there is any. The caller must hold n.mu.
func (n *Nsqd) deliver(topic string) {
	m := n.messages[topic]
	if m.Paused || m.Waiting == 0 {
		return
	}
	waiting := m.Waiting
	for name := range n.registered {
		if channel, isOfTopic := strings.CutPrefix(name, topic+" "); isOfTopic {
			if m.Received == nil {
				m.Received = make(map[string]int64)
			}
			m.Received[channel] += waiting
			m.Waiting = 0
		}
	}
	n.messages[topic] = m
}

func (n *Nsqd) handler() http.Handler {
	info := nsqdapi.Info{
		BroadcastAddress: n.Name(),
		TCPPort:          nsqdTCPPort,
		Hostname:         n.Name(),
		StartTime:        time.Now().Unix(),
	}
	mux := http.NewServeMux()
	for pattern, body := range map[string]any{"GET /info": info, "GET /config/broadcast_tcp_port": nsqdTCPPort} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(body) })
	}
	onTopic := func(pattern string, do func(topic, channel string) (exists bool)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if !do(r.URL.Query().Get("topic"), r.URL.Query().Get("channel")) {
				http.Error(w, `{"message":"TOPIC_NOT_FOUND"}`, http.StatusNotFound)
			}
		})
	}
	mux.HandleFunc("GET /ping", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "OK") })
	mux.HandleFunc("GET /stats", func(w http.ResponseWriter, _ *http.Request) { n.serveStats(w, info.StartTime) })
	onTopic("POST /topic/pause", func(topic, _ string) bool { return n.SetPaused(topic, true) })
	onTopic("POST /topic/unpause", func(topic, _ string) bool { return n.SetPaused(topic, false) })
	onTopic("POST /topic/create", func(topic, _ string) bool { n.Create(topic, ""); return true })
	onTopic("POST /channel/create", func(topic, channel string) bool {
		exists := n.change(topic, func(*Messages) {})
		if exists {
			n.Create(topic, channel)
		}
		return exists
	})
	for _, pattern := range []string{"POST /topic/delete", "POST /channel/delete"} {
		onTopic(pattern, func(topic, channel string) bool { n.Delete(topic, channel); return true })
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.mu.Lock()
		intercept := n.intercept
		n.mu.Unlock()
		isServed := false
		intercept(r, func() { isServed = true; mux.ServeHTTP(w, r) })
		if !isServed {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})
}

// serveStats lists the topics and their channels.
func (n *Nsqd) serveStats(w http.ResponseWriter, startTime int64) {
	var topics []nsqdapi.Topic
	for _, name := range n.Registrations() { // A topic sorts directly before its channels.
		if _, channel, isChannel := strings.Cut(name, " "); isChannel {
			last := &topics[len(topics)-1]
			last.Channels = append(last.Channels, nsqdapi.Channel{Name: channel})
		} else {
			m := n.Messages(name)
			queue := nsqdapi.Queue{Depth: m.Waiting}
			topics = append(topics, nsqdapi.Topic{Name: name, Paused: m.Paused, Published: m.published, Queue: queue})
		}
	}
	_ = json.NewEncoder(w).Encode(map[string]any{"health": "OK", "start_time": startTime, "topics": topics})
}

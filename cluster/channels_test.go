package cluster

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/rpc"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// heldPeer lists the channel "work" once release is closed.
type heldPeer struct {
	release chan struct{}
	calls   atomic.Int32
}

func (p *heldPeer) RoundTrip(*http.Request) (*http.Response, error) {
	p.calls.Add(1)
	<-p.release
	body := io.NopCloser(strings.NewReader(`{"channels":["work"]}`))
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

// A burst of new topics must neither use up the peer's connections nor keep the publishers waiting.
func TestChannelReadsAreBounded(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		n := NewNode(testConfig(t))
		defer n.Close()
		peer, table := &heldPeer{release: make(chan struct{})}, peers.NewTable()
		n.storedPeers.Store(&peerCaller{
			client: rpc.NewClientWithTransport(peer, table),
			table:  table,
			ids:    []string{"peer"},
		})
		time.AfterFunc(time.Minute, func() { close(peer.release) })
		for range maxChannelReads {
			go n.askForChannels(t.Context(), "jobs")
		}
		synctest.Wait()

		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), confirmWait/2)
		defer cancel()
		list := n.askForChannels(ctx, "jobs")
		if took := time.Since(began); list != nil || took != confirmWait/2 || peer.calls.Load() != maxChannelReads {
			t.Errorf("one more read returned %v after %s, and the peer had %d calls", list, took, peer.calls.Load())
		}

		<-peer.release
		list = n.askForChannels(t.Context(), "jobs")
		if list == nil || !slices.Equal(list.Channels, []string{"work"}) {
			t.Errorf("after the burst, a read returned %v", list)
		}
	})
}

// fixedPeers maps the ID of each peer to the body of its response.
type fixedPeers map[string]string

func (p fixedPeers) RoundTrip(req *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(p[req.URL.Host]))}, nil
}

// A falsely empty list would cost a new topic's channels their first messages.
func TestPeerChannelsNeedAValidTopicAndResponse(t *testing.T) {
	const good, torn = `{"channels":["work"]}`, `{"channels":["wo`
	for _, c := range []struct {
		topic     string
		responses fixedPeers
		confirmed bool
	}{
		{"jobs", fixedPeers{"a": good, "b": good}, true},
		{"jobs", fixedPeers{"a": torn, "b": good}, true},
		{"jobs", fixedPeers{"a": torn, "b": torn}, false},
		{"*", fixedPeers{"a": good, "b": good}, false},
	} {
		inBubble(t, func(t *testing.T) {
			n, table := NewNode(testConfig(t)), peers.NewTable()
			defer n.Close()
			n.storedCluster.Store(new("cluster"))
			n.storedPeers.Store(&peerCaller{
				client: rpc.NewClientWithTransport(c.responses, table),
				table:  table,
				ids:    []string{"a", "b"},
			})
			state := n.PeerChannels(t.Context(), c.topic)
			if (state != nil) != c.confirmed {
				t.Fatalf("%+v: confirmed: %v", c, state != nil)
			}
			if c.confirmed && !slices.Equal(state.ChannelNames(c.topic), []string{"work"}) {
				t.Errorf("%+v: channels %q", c, state.ChannelNames(c.topic))
			}
		})
	}
}

// The registry of such a replica lacks channels that the replica has acknowledged.
func TestNoChannelsAreServedWhileChangesAreWithheld(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		disk := withDisk(t, &cfg)
		r := openReady(t, cfg)
		check := func(want int) {
			t.Helper()
			w := httptest.NewRecorder()
			r.serveChannels(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/?topic=jobs", nil))
			if commit := r.local.Commit(); w.Code != want || commit.State != api.CommitOK {
				t.Errorf("status %d, want %d; commit %+v", w.Code, want, commit)
			}
		}
		time.Sleep(5 * time.Second) // The wait for the election counts as a slow commit.
		disk.hang()
		time.AfterFunc(confirmWait/10, disk.repair)
		mustAppend(t, r.journal, topicChange(1), nil)
		r.local.ServeStored(nil) // This builds the view that a release needs.
		r.sessions.Release()
		check(http.StatusServiceUnavailable)
		time.Sleep(time.Second)
		check(http.StatusOK)
	})
}

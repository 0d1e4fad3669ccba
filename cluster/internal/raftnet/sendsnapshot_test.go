package raftnet

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestOpenSnapshot(t *testing.T) {
	store := raft.NewInmemSnapshotStore()
	sink, err := store.Create(1, 7, 3, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		index, term uint64
		want        bool
	}{{7, 3, true}, {7, 4, false}, {8, 3, false}} {
		data, err := openSnapshot(store, c.index, c.term)
		closeSnapshot(data)
		if (err == nil) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// After a failure the snapshot is reopened and sent again in full, for as long as it exists.
func TestFailedSnapshotIsResent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := leadingRaft(t)
		var got []string
		var arrived []time.Time
		installs := 0
		serve := func(rpc raft.RPC) {
			req, is := rpc.Command.(*raft.InstallSnapshotRequest)
			if !is {
				success(false, true)(rpc)
				return
			}
			arrived = append(arrived, time.Now())
			body, _ := io.ReadAll(rpc.Reader)
			got = append(got, string(body))
			installs++
			var err error
			if installs == 1 {
				err = errors.New("shut down")
			}
			rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term, Success: installs > 2}, err)
		}
		client, to := scripted(t, serve)
		client.attach(node)
		store := new(oneSnapshot)
		client.Snapshots = store
		request := &raft.InstallSnapshotRequest{
			RPCHeader:    headerOf(leadingID),
			Term:         node.CurrentTerm(),
			LastLogIndex: 7,
			LastLogTerm:  3,
			Size:         5,
		}
		var response raft.InstallSnapshotResponse
		err := client.InstallSnapshot(leadingID, to, request, &response, strings.NewReader("whole"))
		if err != nil || !response.Success || fmt.Sprint(got) != "[whole whole whole]" || store.opened.Load() != 2 ||
			store.open.Load() != 0 {
			t.Errorf("error %v, response %+v, sent %v, opened %d, left open %d",
				err, response, got, store.opened.Load(), store.open.Load())
		}
		if first, second := arrived[1].Sub(arrived[0]), arrived[2].Sub(arrived[1]); first < snapshotRetryDelay ||
			second < 2*snapshotRetryDelay {
			t.Errorf("sent again after %s and after %s", first, second)
		}
		gone := errors.New("gone")
		store.err = gone
		installs = 1
		if err := client.InstallSnapshot(leadingID, to, request, &response, strings.NewReader("whole")); !errors.Is(err,
			gone) || !errors.Is(err, errNotStored) {
			t.Errorf("after the snapshot was deleted: %v", err)
		}
	})
}

// oneSnapshot is a snapshot store whose only snapshot is "whole", at index 7 of term 3.
type oneSnapshot struct {
	raft.SnapshotStore
	// err, if set, makes Open fail.
	err    error
	opened atomic.Int64
	open   atomic.Int64
}

func (*oneSnapshot) List() ([]*raft.SnapshotMeta, error) {
	return []*raft.SnapshotMeta{{Index: 7, Term: 3}}, nil
}

func (s *oneSnapshot) Open(string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if s.err != nil {
		return nil, nil, s.err
	}
	s.opened.Add(1)
	s.open.Add(1)
	return nil, &countedCloser{strings.NewReader("whole"), &s.open}, nil
}

type countedCloser struct {
	io.Reader
	open *atomic.Int64
}

func (c *countedCloser) Close() error {
	c.open.Add(-1)
	return nil
}

// A follower with a newer term rejects a snapshot, and the leader must see that response so that it
// steps down. Until then the follower counts as busy, so that leadership is not transferred to it.
func TestSnapshotToAFollowerOfANewerTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := leadingRaft(t)
		var busy atomic.Bool
		var client *testTransport
		client, to := scripted(t, func(rpc raft.RPC) {
			req, is := rpc.Command.(*raft.InstallSnapshotRequest)
			if !is {
				success(false, true)(rpc)
				return
			}
			busy.Store(client.Busy(leadingID))
			rpc.Respond(&raft.InstallSnapshotResponse{Term: req.Term + 1}, nil)
		})
		client.attach(node)
		request := &raft.InstallSnapshotRequest{
			RPCHeader:    headerOf(leadingID),
			Term:         node.CurrentTerm(),
			LastLogIndex: 7,
			LastLogTerm:  3,
			Size:         5,
		}
		var response raft.InstallSnapshotResponse
		if err := client.InstallSnapshot(leadingID, to, request, &response, strings.NewReader("whole")); err != nil ||
			response.Term != request.Term+1 {
			t.Errorf("error %v, response %+v", err, response)
		}
		if !busy.Load() {
			t.Error("the follower did not count as busy during the transfer")
		}
	})
}

// A follower that already reports a newer term in response to the probe is not sent the snapshot.
func TestProbeOfAFollowerOfANewerTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, to := scripted(t,
			func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Term: 4}, nil) },
			func(rpc raft.RPC) { rpc.Respond(nil, errInjected) })
		request := &raft.InstallSnapshotRequest{RPCHeader: headerOf(leadingID), Term: 3, LastLogIndex: 7}
		var response raft.InstallSnapshotResponse
		err := client.InstallSnapshot("f", to, request, &response, strings.NewReader(""))
		if err != nil || response.Term != 4 || response.Success {
			t.Errorf("error %v, response %+v", err, response)
		}
	})
}

// failingSnapshots returns a leader's transport and a request that its follower never manages to
// store. The follower claims to have the snapshot's last entry once caughtUp is set.
func failingSnapshots(t *testing.T, sent *atomic.Int32, caughtUp *atomic.Bool) (*raft.Raft, func() error) {
	node := leadingRaft(t)
	if err := node.AddNonvoter("follower", "follower", 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	client, to := scripted(t, func(rpc raft.RPC) {
		if rpc.Reader == nil {
			success(caughtUp.Load() || isHeartbeat(rpc.Command.(*raft.AppendEntriesRequest)), true)(rpc)
			return
		}
		_, _ = io.Copy(io.Discard, rpc.Reader)
		sent.Add(1)
		rpc.Respond(nil, errInjected)
	})
	client.attach(node)
	client.Snapshots = new(oneSnapshot)
	return node, func() error {
		defer time.AfterFunc(time.Hour, func() { _ = client.Close() }).Stop()
		return client.InstallSnapshot("follower", to, &raft.InstallSnapshotRequest{
			RPCHeader:    headerOf(leadingID),
			Term:         node.CurrentTerm(),
			LastLogIndex: 7,
			LastLogTerm:  3,
			Size:         5,
		}, new(raft.InstallSnapshotResponse), strings.NewReader("whole"))
	}
}

// A snapshot is not sent again once the follower has caught up, or has been removed, however briefly.
func TestObsoleteSnapshotIsNotResent(t *testing.T) {
	for _, removed := range []bool{false, true} {
		t.Run(fmt.Sprint("removed=", removed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var sent atomic.Int32
				var caughtUp atomic.Bool
				node, send := failingSnapshots(t, &sent, &caughtUp)
				done := make(chan error)
				go func() { done <- send() }()
				// The seventh attempt is followed by the longest pause.
				for sent.Load() < 7 {
					time.Sleep(100 * time.Millisecond)
				}
				if removed {
					node.RemoveServer("follower", 0, 0)
					time.Sleep(time.Second)
					node.AddNonvoter("follower", "follower", 0, 0)
				} else {
					caughtUp.Store(true)
				}
				if err := <-done; (err != nil) != removed || sent.Load() != 7 {
					t.Errorf("%d attempts, error %v", sent.Load(), err)
				}
			})
		})
	}
}

// A request that the library builds after its term has ended is not sent.
func TestRequestOfAPastTermIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := leadingRaft(t)
		client, to := scripted(t, success(true, false))
		client.attach(node)
		request := entriesOf(node.CurrentTerm()-1, 1, 1)
		err := client.AppendEntries(leadingID, to, request, new(raft.AppendEntriesResponse))
		if !errors.Is(err, raft.ErrLeadershipLost) {
			t.Errorf("error %v", err)
		}
	})
}

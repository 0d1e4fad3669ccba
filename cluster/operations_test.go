package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

func TestResyncFallsBackToAllTopics(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		check := func(topics int, wantAll bool) {
			t.Helper()
			var names []string
			for i := range topics {
				names = append(names, fmt.Sprint("topic", i))
			}
			if err := r.Resync(t.Context(), names...); err != nil {
				t.Fatal(err)
			}
			want := fsm.AllTopics
			if !wantAll {
				want = names[topics-1]
			}
			var last raft.Log
			err := r.stores.Log.GetLog(r.raft.LastIndex(), &last)
			if err != nil || !bytes.Contains(last.Data, fsm.AppendChange(nil, new(fsm.Resync(want)))) {
				t.Errorf("%d topics: the last entry is %q, want a resync of %q; error %v", topics, last.Data, want, err)
			}
		}
		check(maxResyncTopics, false)
		check(maxResyncTopics+1, true)
		check(1, false)
		check(0, true)
	})
}

// The port of an opening replica may already have connections that rely on a CA that is then removed.
func TestCertificatesReloadedWhileOpeningAreApplied(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old, next := certstest.New(t, "old"), certstest.New(t, "new")
		cfg, files := testConfig(t), old.Replica(t)
		cfg.TLS, _ = certs.NewPeers(files, certstest.Cluster)
		r := openReady(t, cfg)
		awaitKeys(t, r)
		table := peers.NewTable()
		table.AddAddress(r.ID(), r.port.Addr().String())
		peer := openPort(t, fixedPeer{ID: strings.Repeat("a", len(r.ID())), Cluster: r.data.Cluster()}, r.keys, table)
		peer.TLS = old.Peers(t, true)
		conn, err := peer.Dial(t.Context(), port.KindRaft, r.ID())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		certstest.Write(t, files, next.Issue(t, time.Now(), certs.RoleOf(certstest.Cluster)), next.Cert)
		for _, attached := range []*Replica{nil, r} {
			r.replica.Store(attached)
			if _, err := r.Reload(); err != nil {
				t.Error(err)
			}
			r.replica.Store(r)
			_ = conn.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
			if _, err := conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) != (attached == nil) {
				t.Errorf("attached %t: reading from the connection: %v", attached != nil, err)
			}
		}
	})
}

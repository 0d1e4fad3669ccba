package daemon

import (
	"context"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Clients that stay silent, or stop in the middle of a request, must not block a shutdown.
func TestStopWithSilentClients(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		r := m.start(testConfig(t, "r1"))
		r.dial()
		if _, err := io.WriteString(r.dial(), "  V1"); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(r.dial(), "  V1IDENTIFY\n\x00\x00\x01\x00{"); err != nil {
			t.Fatal(err)
		}
		n, _ := r.identified(4150)
		n.ok("REGISTER topic")
		for _, text := range []string{"", "GET /lookup?topic=t HTTP/1.1\r\nHost: h\r\n",
			"POST /topic/create?topic=t HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\n"} {
			c := r.connect(r.Addresses().HTTP)
			if _, err := io.WriteString(c, text); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Millisecond) // Let the requests arrive.
		start := time.Now()
		r.stopped()
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("stopping took %s", took)
		}
		if _, err := io.ReadAll(n); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("the nsqd's connection: %v", err)
		}
	})
}

// Run with a canceled context is a clean shutdown.
func TestStopBeforeTheStart(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := New(testConfig(t, "r1"), discard).Run(ctx); err != nil {
		t.Error(err)
	}
}

// If the replica fails, the daemon exits with its error. Here the log contains a kind of change
// that only a newer version knows.
func TestReplicaThatFails(t *testing.T) {
	inBubble(t, func(t *testing.T, m machine) {
		cfg := testConfig(t, "r1")
		r := m.start(cfg)
		r.stopped()
		store, err := raftboltdb.NewBoltStore(filepath.Join(cfg.DataPath, "raft.db"))
		if err != nil {
			t.Fatal(err)
		}
		last, err := store.LastIndex()
		if err != nil {
			t.Fatal(err)
		}
		var entry raft.Log
		if err := store.GetLog(last, &entry); err != nil {
			t.Fatal(err)
		}
		entry.Index++
		entry.Type = raft.LogCommand
		entry.Extensions = nil // The checksum is optional, and this one belongs to the previous entry.
		entry.Data = fsm.EncodeCommands(fsm.Change{Kind: 99})
		if err := store.StoreLog(&entry); err != nil {
			t.Fatal(err)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		err = m.run(cfg)
		if err == nil || !strings.Contains(err.Error(), "newer version") || !strings.Contains(err.Error(), "upgrade") ||
			strings.Contains(err.Error(), "\n") {
			t.Errorf("Run returned %v", err)
		}
	})
}

package ctl

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/snapfile"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

func snapshotBytes(t testing.TB, body string) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := snapfile.NewWriter(&b, snapfile.Header{
		ClusterID:   "c1",
		Index:       42,
		Fingerprint: "f1",
		TakenAt:     time.Date(2024, 2, 28, 10, 30, 0, 0, time.UTC),
		TakenBy:     "r1",
		Version:     "0.1.0",
		Topics:      1,
		Channels:    2,
		Producers:   3,
		Sessions:    4,
	})
	if err == nil {
		_, err = io.WriteString(w, body)
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// snapshotFile returns the path of a valid snapshot.
func snapshotFile(t testing.TB) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "whole.snap")
	if err := os.WriteFile(path, snapshotBytes(t, "body"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const headerJSON = `{"format":1,"cluster_id":"c1","index":42,"fingerprint":"f1","taken_at":"2024-02-28T10:30:00Z",` +
	`"taken_by":"r1","version":"0.1.0","topics":1,"channels":2,"producers":3,"sessions":4}`

const restoredJSON = `{"message":"RESTORED","topics_created":1,"channels_created":2,"topics_removed":3,` +
	`"channels_removed":4,"topics_kept":5,"channels_kept":6,"index":77}`

func TestSaveNamesASilentReplica(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := serve(t, routes{"GET /cluster/snapshot": hang})
		b := saves(t, ok(string(snapshotBytes(t, "body"))))
		r := (&run{}).do(t, "--addr", a.URL, "--addr", b.URL, "snapshot", "save", "-")
		if said := r.stderr.String(); r.code != 0 || !strings.HasPrefix(said, "waiting for "+a.host()+"\n") ||
			strings.Contains(said, "received 0 bytes") {
			t.Errorf("exit code %d, %s", r.code, said)
		}
	})
}

func TestProgress(t *testing.T) {
	const line = "received 100 bytes\n"
	seen := make(chan struct{})
	whole := string(snapshotBytes(t, "body"))
	a := saves(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, whole[:100])
		_ = http.NewResponseController(w).Flush()
		<-seen
		_, _ = io.WriteString(w, whole[100:])
	})
	r := &run{settings: func(p *settings) { p.progressEvery = time.Millisecond }}
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.do(t, "--addr", a.URL, "snapshot", "save", filepath.Join(t.TempDir(), "x"))
	}()
	eventually.True(t, patience, "the line", func() error {
		if !strings.Contains(r.stderr.String(), line) {
			return errors.New(r.stderr.String())
		}
		return nil
	})
	close(seen)
	<-done
	if r.code != 0 {
		t.Errorf("exit code %d, %s", r.code, r.stderr.String())
	}
}

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// takeBackup returns a backup of a replica's registry.
func takeBackup(t testing.TB, r *Replica) []byte {
	t.Helper()
	described, write, err := r.Backup(t.Context())
	index := described.Index
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := write(&b); err != nil {
		t.Fatal(err)
	}
	if h := header(t, b.Bytes()); h.Index != index {
		t.Fatalf("backup at index %d says %d", index, h.Index)
	}
	return b.Bytes()
}

func header(t testing.TB, file []byte) snapfile.Header {
	t.Helper()
	f, err := snapfile.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return f.Header
}

// restorer is the client that restores a backup, for the history.
var restorer = fsm.Requester{Address: "192.0.2.7", Caller: "operator"}

func restore(r *Replica, file []byte, foreign bool) (api.Restored, error) {
	o := api.RestoreOptions{Foreign: foreign}
	report, err := r.RestoreBackup(context.Background(), restorer, bytes.NewReader(file), o)
	return report.Restored, err
}

func mustRestore(t testing.TB, r *Replica, file []byte, foreign bool) api.Restored {
	t.Helper()
	done, err := restore(r, file, foreign)
	if err != nil {
		t.Fatal(err)
	}
	return done
}

// contents returns the topics of a state with their channels, as text.
func contents(s *fsm.State) string {
	var b strings.Builder
	s.Contents(func(topic string, exists bool, channels []string) bool {
		fmt.Fprintf(&b, "%s(%v)%v ", topic, exists, channels)
		return true
	})
	return b.String()
}

// fileContents returns the contents of a backup.
func fileContents(t testing.TB, file []byte) string {
	t.Helper()
	f, err := snapfile.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	registry := fsm.New()
	if err := registry.Restore(f); err != nil {
		t.Fatal(err)
	}
	return contents(registry.State())
}

// unchanged checks that a refused restore has changed nothing, not even the log.
func unchanged(t testing.TB, r *Replica, restore func() error) error {
	t.Helper()
	eventually.True(t, eventually.Soon, "the format of log entries is raised, which is an entry of its own",
		func() error {
			if r.registry.State().Format() < fsm.MaxFormat {
				return errors.New("it is not")
			}
			return nil
		})
	before := r.registry.State()
	err := restore()
	if after := r.registry.State(); err == nil || after != before {
		t.Errorf("restored with %v: %d %s, was %d %s",
			err, after.Index(), after.Fingerprint(), before.Index(), before.Fingerprint())
	}
	return err
}

func TestBackupExcludesLaterChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		change(t, r, fsm.CreateChannel("topic", "channel"))
		_, write, err := r.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		change(t, r, fsm.DeleteTopic("topic"))
		var b bytes.Buffer
		if err := write(&b); err != nil {
			t.Fatal(err)
		}
		if got := fileContents(t, b.Bytes()); got != "topic(true)[channel] " {
			t.Errorf("the file has %q", got)
		}
	})
}

func TestBackupWriteError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		populate(t, r)
		whole := len(takeBackup(t, r))
		_, write, err := r.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for room := 0; room < whole; room += 100 {
			var b bytes.Buffer
			if err := write(&short{&b, room}); !errors.Is(err, io.ErrShortWrite) {
				t.Errorf("room for %d: %v", room, err)
			}
			if _, err := r.PreviewRestore(t.Context(), &b, api.RestoreOptions{}); !errors.Is(err, api.ErrBadBackup) {
				t.Errorf("what there is after %d bytes is taken: %v", room, err)
			}
		}
	})
}

// short is a writer that fails after room bytes.
type short struct {
	to   io.Writer
	room int
}

func (s *short) Write(p []byte) (int, error) {
	n := min(len(p), s.room)
	s.room -= n
	if _, err := s.to.Write(p[:n]); err != nil || n == len(p) {
		return n, err
	}
	return n, io.ErrShortWrite
}

// An error of the reader must not be reported as a damaged file.
func TestRestoreReturnsReadErrors(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		populate(t, r)
		file, broken := takeBackup(t, r), errors.New("broken")
		for n := 0; n <= len(file); n += 50 {
			body := io.MultiReader(bytes.NewReader(file[:n]), iotest.ErrReader(broken))
			err := unchanged(t, r, func() error {
				_, err := r.RestoreBackup(t.Context(), restorer, body, api.RestoreOptions{Foreign: true})
				return err
			})
			if !errors.Is(err, broken) || errors.Is(err, api.ErrBadBackup) {
				t.Errorf("after %d bytes: %v", n, err)
			}
		}
	})
}

// A replica that leaves gets a new ID, and its next cluster has not been backed up.
func TestStoredBackupBelongsToOneID(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, at := openReady(t, testConfig(t)), time.Now()
		if err := r.StoreBackup(at); err != nil || !r.StoredBackup().Equal(at) {
			t.Fatalf("stored %s, want %s; error %v", r.StoredBackup(), at, err)
		}
		if err := r.data.WriteJSON(lastBackupFile, lastBackup{Replica: "former", Time: at}); err != nil {
			t.Fatal(err)
		}
		if got := r.StoredBackup(); !got.IsZero() {
			t.Errorf("the backup at %s counts for the new ID", got)
		}
	})
}

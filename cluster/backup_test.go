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
	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

// backup returns a backup of a replica's registry.
func backup(t testing.TB, r *Replica) []byte {
	t.Helper()
	index, write, err := r.Backup(t.Context())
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
	report, err := r.RestoreBackup(context.Background(), restorer, bytes.NewReader(file), foreign)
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
	for _, t := range contentsOf(s) {
		fmt.Fprintf(&b, "%s(%v)%v ", t.name, t.exists, t.channels)
	}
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

func TestBackupHeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		populate(t, r)
		before := time.Now().Truncate(time.Second)
		h := header(t, backup(t, r))
		s := r.registry.State()
		counts := s.Counts()
		want := snapfile.Header{
			Format:      1,
			ClusterID:   r.data.Cluster(),
			Index:       s.Index(),
			Fingerprint: s.Fingerprint().String(),
			TakenAt:     h.TakenAt,
			TakenBy:     "r1",
			Version:     "0.0.0",
			Topics:      counts.Topics,
			Channels:    counts.Channels,
			Producers:   counts.Producers,
			Sessions:    counts.Sessions,
		}
		if h != want || h.ClusterID == "" || h.TakenAt.Before(before) || h.TakenAt.After(time.Now()) {
			t.Errorf("header %+v, want %+v", h, want)
		}
	})
}

func TestBackupIncludesAcknowledgedChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		s := session(t, r, 1)
		for n := range 200 {
			topic := fmt.Sprintf("topic-%d", n)
			register(t, s, topic, "")
			if n%50 == 49 && !strings.Contains(fileContents(t, backup(t, r)), topic+"(true)") {
				t.Errorf("%s is missing", topic)
			}
		}
	})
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
		whole := len(backup(t, r))
		_, write, err := r.Backup(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for room := 0; room < whole; room += 100 {
			var b bytes.Buffer
			if err := write(&short{&b, room}); !errors.Is(err, io.ErrShortWrite) {
				t.Errorf("room for %d: %v", room, err)
			}
			if _, _, err := readBackup(&b); !errors.Is(err, api.ErrBadBackup) {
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

func TestDamagedBackupIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		populate(t, r)
		file := backup(t, r)
		change(t, r, fsm.CreateTopic("later"))
		refuse := func(bad []byte, what string, at int) {
			t.Helper()
			err := unchanged(t, r, func() error { _, err := restore(r, bad, true); return err })
			known := errors.Is(err, snapfile.ErrDamaged) || errors.Is(err, snapfile.ErrNotSnapshot) ||
				errors.Is(err, snapfile.ErrTooNew)
			if !errors.Is(err, api.ErrBadBackup) || !known {
				t.Errorf("%s %d: %v", what, at, err)
			}
		}
		for i := range file {
			file[i] ^= 1 << (i % 8)
			refuse(file, "flipped a bit of byte", i)
			file[i] ^= 1 << (i % 8)
		}
		for n := 0; n < len(file); n += 7 {
			refuse(file[:n], "cut to", n)
		}
		refuse(append(bytes.Clone(file), 0), "lengthened", len(file))
		mustRestore(t, r, file, false)
	})
}

func TestBackupOfANewerFormatIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		file := bytes.Replace(backup(t, r), []byte("snapshot 1\n"), []byte("snapshot 2\n"), 1)
		err := unchanged(t, r, func() error { _, err := restore(r, file, true); return err })
		if !errors.Is(err, api.ErrBadBackup) || !errors.Is(err, snapfile.ErrTooNew) {
			t.Error(err)
		}
	})
}

// backupFile returns a file with a valid checksum, whose header and body may not match.
func backupFile(t *testing.T, h snapfile.Header, body []byte) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := snapfile.NewWriter(&b, h)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(body); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// registryOf returns a state with the given changes.
func registryOf(t *testing.T, changes ...fsm.Change) *fsm.State {
	t.Helper()
	registry := fsm.New()
	encoded := fsm.AppendChange(nil, new(fsm.OpenReplica("x")))
	for _, c := range changes {
		encoded = fsm.AppendChange(encoded, &c)
	}
	h := fsm.Header{Replica: "x", Incarnation: 1, First: 1}
	if o, err := registry.Apply(9, h.AppendEntry(nil, len(changes)+1, encoded)); err != nil || o.Err != nil {
		t.Fatal(err, o.Err)
	}
	return registry.State()
}

func bodyOf(t *testing.T, s *fsm.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func headerFor(s *fsm.State) snapfile.Header {
	counts := s.Counts()
	return snapfile.Header{
		ClusterID:   "x",
		Index:       s.Index(),
		Fingerprint: s.Fingerprint().String(),
		Topics:      counts.Topics,
		Channels:    counts.Channels,
		Producers:   counts.Producers,
		Sessions:    counts.Sessions,
	}
}

// A file that no replica could have written is rejected, even if its checksum is correct.
func TestForgedBackupIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		good := registryOf(t, fsm.CreateChannel("t", "c"), fsm.OpenSession(nsqd(1)))
		body := bodyOf(t, good)
		claim := func(alter func(*snapfile.Header)) []byte {
			h := headerFor(good)
			alter(&h)
			return backupFile(t, h, body)
		}
		named := func(topic, channel string) []byte {
			s := registryOf(t, fsm.CreateChannel(topic, channel))
			return backupFile(t, headerFor(s), bodyOf(t, s))
		}
		for name, file := range map[string][]byte{
			"index":          claim(func(h *snapfile.Header) { h.Index++ }),
			"fingerprint":    claim(func(h *snapfile.Header) { h.Fingerprint = strings.Repeat("0", 32) }),
			"no fingerprint": claim(func(h *snapfile.Header) { h.Fingerprint = "" }),
			"topics":         claim(func(h *snapfile.Header) { h.Topics++ }),
			"channels":       claim(func(h *snapfile.Header) { h.Channels = -1 }),
			"producers":      claim(func(h *snapfile.Header) { h.Producers = 0 }),
			"sessions":       claim(func(h *snapfile.Header) { h.Sessions = 2 }),
			"no body":        backupFile(t, headerFor(good), nil),
			"body cut":       backupFile(t, headerFor(good), body[:len(body)-1]),
			"body longer":    backupFile(t, headerFor(good), append(bytes.Clone(body), 0)),
			"body of text":   backupFile(t, headerFor(good), []byte("not the registry")),
			"body too new": backupFile(t, headerFor(good),
				bytes.Replace(body, []byte("RLKS\x01"), []byte("RLKS\x02"), 1)),
			"topic's name":   named("no name", "c"),
			"all topics":     named(fsm.AllTopics, "c"),
			"channel's name": named("t", ""),
		} {
			err := unchanged(t, r, func() error { _, err := restore(r, file, true); return err })
			if !errors.Is(err, api.ErrBadBackup) {
				t.Errorf("%s: %v", name, err)
			}
		}
		mustRestore(t, r, backupFile(t, headerFor(good), body), true)
	})
}

// An error of the reader must not be reported as a damaged file.
func TestRestoreReturnsReadErrors(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := openReady(t, testConfig(t))
		populate(t, r)
		file, broken := backup(t, r), errors.New("broken")
		for n := 0; n <= len(file); n += 50 {
			body := io.MultiReader(bytes.NewReader(file[:n]), iotest.ErrReader(broken))
			err := unchanged(t, r, func() error {
				_, err := r.RestoreBackup(t.Context(), restorer, body, true)
				return err
			})
			if !errors.Is(err, broken) || errors.Is(err, api.ErrBadBackup) {
				t.Errorf("after %d bytes: %v", n, err)
			}
		}
	})
}

func TestForeignBackup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := openReady(t, testConfig(t)), openReady(t, testConfig(t))
		populate(t, a)
		file := backup(t, a)
		err := unchanged(t, b, func() error { _, err := restore(b, file, false); return err })
		if !errors.Is(err, api.ErrForeignBackup) {
			t.Fatal(err)
		}
		for _, r := range []*Replica{a, b} {
			id := r.data.Cluster()
			if !strings.Contains(err.Error(), id[:8]) || strings.Contains(err.Error(), id[:9]) {
				t.Errorf("error does not name cluster %.8s: %v", id, err)
			}
		}
		done := mustRestore(t, b, file, true)
		if counts := b.registry.State().Counts(); done.TopicsCreated != 7 || counts.Topics != 7 ||
			counts.Sessions != 0 {
			t.Errorf("restored %+v; counts %+v", done, counts)
		}
		// Damage takes precedence, because the cluster ID in a damaged file cannot be trusted.
		file[bytes.Index(file, []byte(a.data.Cluster()))] ^= 1
		if _, err := restore(a, file, false); !errors.Is(err, api.ErrBadBackup) ||
			errors.Is(err, api.ErrForeignBackup) {
			t.Error(err)
		}
	})
}

func TestBackupOfAReplicaThatIsNotReady(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t)
		cfg.BootstrapExpect = 2
		r := open(t, cfg)
		if _, _, err := r.Backup(t.Context()); !errors.Is(err, api.ErrNotReady) {
			t.Errorf("Backup: %v", err)
		}
		untouched := iotest.ErrReader(errors.New("the body was read"))
		if _, err := r.RestoreBackup(t.Context(), restorer, untouched, true); !errors.Is(err, api.ErrNotReady) {
			t.Errorf("RestoreBackup: %v", err)
		}
	})
}

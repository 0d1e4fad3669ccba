package clustertest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
)

func TestBackupHeader(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.populate(r)
		before := time.Now().Truncate(time.Second)
		response, err := r.Get("/cluster/snapshot")
		w.Must(err)
		h, _ := w.decode(response.Body)
		s := w.status(r)
		want := snapfile.Header{
			Format:      1,
			ClusterID:   s.ClusterID,
			Index:       s.Registry.Index,
			Fingerprint: s.Registry.Fingerprint,
			TakenAt:     h.TakenAt,
			CurrentAt:   h.TakenAt,
			TakenBy:     "r1",
			Version:     s.Version,
			Topics:      s.Registry.Topics,
			Channels:    s.Registry.Channels,
			Producers:   s.Registry.Producers,
			Sessions:    s.Registry.Sessions,
		}
		if h != want || h.ClusterID == "" || h.TakenAt.Before(before) || h.TakenAt.After(time.Now()) {
			w.Errorf("header %+v, want %+v", h, want)
		}
		if name := response.Header.Get("Content-Disposition"); !strings.Contains(name, fmt.Sprintf("-%d.", h.Index)) {
			w.Errorf("the backup at index %d is called %s", h.Index, name)
		}
	})
}

func TestBackupIncludesAcknowledgedChanges(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		s := w.connect(r, 1)
		r.Disk.Slow(5 * time.Millisecond)
		for n := range 200 {
			topic := fmt.Sprint("topic-", n)
			w.send(s, "REGISTER "+topic)
			if n%50 == 49 && !strings.Contains(contents(w.registry(r)), topic+"[]") {
				w.Errorf("%s is missing", topic)
			}
		}
	})
}

func TestDamagedBackupIsRejected(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.populate(r)
		file := w.backup(r)
		w.create(r, "later")
		reject := func(bad []byte, what string, at int) {
			err := tryRestore(r, restoreForeign, bad)
			explained := false
			for _, cause := range []error{snapfile.ErrDamaged, snapfile.ErrNotSnapshot, snapfile.ErrTooNew} {
				explained = explained || strings.Contains(describe(err), cause.Error())
			}
			if !hasCode(err, api.ErrBadBackup) || !explained {
				w.Errorf("%s %d: %s", what, at, describe(err))
			}
		}
		w.checkUnchanged(r, func() {
			for i := range file {
				file[i] ^= 1 << (i % 8)
				reject(file, "flipped a bit of byte", i)
				file[i] ^= 1 << (i % 8)
			}
			for n := 0; n < len(file); n += 7 {
				reject(file[:n], "cut to", n)
			}
			reject(append(bytes.Clone(file), 0), "lengthened", len(file))
		})
		w.restore(r, restoreOwn, file)
	})
}

func TestBackupOfANewerFormatIsRejected(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		file := bytes.Replace(w.backup(r), []byte("snapshot 1\n"), []byte("snapshot 2\n"), 1)
		w.checkUnchanged(r, func() {
			w.checkError(tryRestore(r, restoreForeign, file), "BAD_SNAPSHOT", snapfile.ErrTooNew.Error())
		})
	})
}

// forge returns the header and the body of a backup that contains the given changes.
func (w *world) forge(changes ...fsm.Change) (snapfile.Header, []byte) {
	registry := fsm.New()
	next := uint64(1)
	for batch := range slices.Chunk(append([]fsm.Change{fsm.OpenReplica("x")}, changes...), 256) {
		var encoded []byte
		for _, c := range batch {
			encoded = fsm.AppendChange(encoded, &c)
		}
		header := fsm.Header{Replica: "x", Incarnation: 1, First: next}
		outcome, err := registry.Apply(next, header.AppendEntry(nil, len(batch), encoded))
		w.Must(err)
		w.Must(outcome.Err)
		next += uint64(len(batch))
	}
	s := registry.State()
	var body bytes.Buffer
	_, err := s.WriteTo(&body)
	w.Must(err)
	return snapfile.Header{
		ClusterID:   "x",
		Index:       s.Index(),
		Fingerprint: s.Fingerprint().String(),
		Topics:      s.Counts().Topics,
		Channels:    s.Counts().Channels,
		Producers:   s.Counts().Producers,
		Sessions:    s.Counts().Sessions,
	}, body.Bytes()
}

// seal returns a backup with a valid checksum, whether or not its header and body match.
func (w *world) seal(h snapfile.Header, body []byte) []byte {
	var file bytes.Buffer
	to, err := snapfile.NewWriter(&file, h)
	w.Must(err)
	_, err = to.Write(body)
	w.Must(err)
	w.Must(to.Close())
	return file.Bytes()
}

// A file that no replica could have written is rejected, even if its checksum is correct.
func TestForgedBackupIsRejected(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		nsqd := fsm.ProducerInfo{BroadcastAddress: "nsqd", TCPPort: 4150, HTTPPort: 4151, Version: "1.3.0"}
		good, body := w.forge(fsm.CreateChannel("t", "c"), fsm.OpenSession(nsqd))
		claim := func(alter func(*snapfile.Header)) []byte {
			h := good
			alter(&h)
			return w.seal(h, body)
		}
		forged := map[string][]byte{
			"index":          claim(func(h *snapfile.Header) { h.Index++ }),
			"fingerprint":    claim(func(h *snapfile.Header) { h.Fingerprint = strings.Repeat("0", 32) }),
			"no fingerprint": claim(func(h *snapfile.Header) { h.Fingerprint = "" }),
			"topics":         claim(func(h *snapfile.Header) { h.Topics++ }),
			"channels":       claim(func(h *snapfile.Header) { h.Channels = -1 }),
			"producers":      claim(func(h *snapfile.Header) { h.Producers = 0 }),
			"sessions":       claim(func(h *snapfile.Header) { h.Sessions = 2 }),
			"no body":        w.seal(good, nil),
			"body cut":       w.seal(good, body[:len(body)-1]),
			"body longer":    w.seal(good, append(bytes.Clone(body), 0)),
			"body of text":   w.seal(good, []byte("not the registry")),
			"body too new":   w.seal(good, bytes.Replace(body, []byte("RLKS\x01"), []byte("RLKS\x02"), 1)),
			"topic's name":   w.seal(w.forge(fsm.CreateChannel("no name", "c"))),
			"all topics":     w.seal(w.forge(fsm.CreateChannel(fsm.AllTopics, "c"))),
			"channel's name": w.seal(w.forge(fsm.CreateChannel("t", ""))),
		}
		w.checkUnchanged(r, func() {
			for name, file := range forged {
				if err := tryRestore(r, restoreForeign, file); !hasCode(err, api.ErrBadBackup) {
					w.Errorf("%s: %v", name, err)
				}
			}
		})
		w.restore(r, restoreForeign, w.seal(good, body))
	})
}

func TestForeignBackup(t *testing.T) {
	simulate(t, func(w *world) {
		a, b := w.startSingle("a"), w.startSingle("b")
		w.populate(a)
		file := w.backup(a)
		w.checkUnchanged(b, func() {
			err := tryRestore(b, restoreOwn, file)
			for _, r := range []replica{a, b} {
				id := w.status(r).ClusterID
				w.checkError(err, "FOREIGN_SNAPSHOT", id[:8])
				if strings.Contains(describe(err), id[:9]) {
					w.Errorf("the cluster ID is not abbreviated: %s", describe(err))
				}
			}
		})
		done := w.restore(b, restoreForeign, file)
		if counts := w.registry(b).Counts(); done.TopicsCreated != 7 || counts.Topics != 7 || counts.Sessions != 0 {
			w.Errorf("restored %+v; counts %+v", done, counts)
		}
		// Damage takes precedence, because the cluster ID in a damaged file cannot be trusted.
		file[bytes.Index(file, []byte(w.status(a).ClusterID))] ^= 1
		w.checkError(tryRestore(a, restoreOwn, file), "BAD_SNAPSHOT")
	})
}

func TestBackupOfAReplicaThatIsNotReady(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.AddReplica("r1", "-bootstrap-expect=2")
		w.Must(r.Start())
		_, err := r.Get("/cluster/snapshot")
		w.checkError(err, "NOT_READY")
		// If the replica read the body, it would report a bad file instead.
		w.checkError(tryRestore(r, restoreForeign, []byte("not a backup")), "NOT_READY")
	})
}

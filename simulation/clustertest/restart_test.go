package clustertest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	replication "github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestRestart(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.populate(r)
		want, incarnation := w.listings(r), w.status(r).Incarnation
		w.restart(r)
		if got := w.listings(r); got != want {
			w.Errorf("after the restart\n%s, before\n%s", got, want)
		}
		w.checkSessions(r, 0, 5)
		if got := w.status(r).Incarnation; got <= incarnation {
			w.Errorf("incarnation %d after %d", got, incarnation)
		}

		again := w.connect(r, 1, "REGISTER topic")
		w.checkSessions(r, 1, 5) // The session replaces its orphan at the first PING.
		w.send(again, "PING")
		w.checkSessions(r, 1, 4)
		w.checkListed(r, "topic", 1, true)
		w.checkListed(r, "topic-1", 1, false)
		w.checkListed(r, "topic", 2, true)
	})
}

// The time during which the replica was stopped does not count toward the grace period.
func TestGracePeriodBeginsAtTheRestart(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne(shortGrace...)
		w.populate(r)
		w.Must(r.Stop())
		time.Sleep(2 * grace)
		start := time.Now()
		w.start(r)
		w.checkSessions(r, 0, 5)
		w.connect(r, 9, "REGISTER topic")
		time.Sleep(grace - time.Since(start) - 10*time.Millisecond)
		w.checkSessions(r, 1, 5)
		w.awaitStatus(r, "the orphans expire", func(s api.Status) bool { return s.Registry.Orphans == 0 })
		w.checkSessions(r, 1, 0)
		w.checkListed(r, "topic", 1, false)
		w.checkListed(r, "topic", 9, true)
		if !strings.Contains(contents(w.registry(r)), "empty[]") {
			w.Errorf("a topic has expired with the producers")
		}
	})
}

func TestStartAfterAKill(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		for round := range 3 {
			w.connect(r, round, "REGISTER topic")
			want := w.listings(r)
			r.Kill()
			w.start(r)
			if got := w.listings(r); got != want {
				w.Errorf("round %d: after the kill\n%s, before\n%s", round, got, want)
			}
		}
		w.connect(r, 50, "REGISTER more")
		w.Must(r.Stop())
	})
}

// blockWrites makes every write of a file in the data path fail, until unblock is called.
func (w *world) blockWrites(r replica, file string) (unblock func()) {
	obstacle := filepath.Join(r.DataPath(), file+".tmp")
	w.Must(os.MkdirAll(obstacle, 0o755))
	return func() { w.Must(os.Remove(obstacle)) }
}

// A replica must not run without storing the number of its start, or two starts could have the same number.
func TestStartFailsIfItCannotBeRecorded(t *testing.T) {
	simulate(t, func(w *world) {
		for _, file := range []string{"replica.json", "lives.json"} {
			r := w.startSingle(strings.TrimSuffix(file, ".json"))
			w.Must(r.Stop())
			w.blockWrites(r, file)
			dir := r.DataPath()
			w.Must(r.Start())
			err := w.awaitExit(r, dir, "cannot write "+file)
			if !errors.Is(err, replication.ErrData) || strings.Contains(err.Error(), "\n") {
				w.Errorf("the error is not a one-line ErrData: %v", err)
			}
		}
	})
}

func TestStartRemovesAPartialIncomingSnapshot(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.Must(r.Stop())
		partial := filepath.Join(r.DataPath(), "incoming-1.tmp")
		w.write(partial, "half")
		w.start(r)
		if _, err := os.Stat(partial); !errors.Is(err, fs.ErrNotExist) {
			w.Errorf("the file is still there: %v", err)
		}
	})
}

// The documented upgrade loop trusts can-restart, so it must not stop a replica that would stay down.
func TestReplicaThatWouldNotStartIsNotSafeToStop(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		time.Sleep(15 * time.Second) // A new replica rewrites the file when it has met its peers.
		w.write(filepath.Join(c[0].DataPath(), "replica.json"), "damaged")
		for _, r := range c {
			w.awaitStatus(r, "the damage is reported", func(s api.Status) bool {
				return len(s.Findings) > 0 && s.Findings[0].Kind == diag.RestartBlocked
			})
			_, err := r.Lookupctl("can-restart", c[0].Name())
			w.checkError(err, "not safe to stop", "will fail to start")
			_, err = r.Lookupctl("can-restart", c[1].Name())
			w.Must(err)
		}
	})
}

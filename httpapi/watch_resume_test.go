package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
)

func TestResumptionAfter(t *testing.T) {
	for _, c := range []struct {
		last      cursor
		index     uint64
		confirmed bool
		want      resumption
	}{
		{cursorAt(thisCluster, 7), 7, false, resumeFromCursor},
		{cursorAt(thisCluster, 7), 8, true, resumeFromCursor},
		{cursorAt(thisCluster, 0), 8, false, resumeFromCursor},
		{cursorAt(thisCluster, 8), 7, false, resumeElsewhere},
		{cursorAt(thisCluster, 8), 7, true, resumeFromStart},
		{cursorAt(otherCluster, 7), 7, false, resumeFromStart},
		{cursorAt(otherCluster, 8), 7, false, resumeFromStart},
		{cursor{"", 7}, 8, false, resumeFromCursor}, // a plain number refers to this cluster
		{cursor{"", 8}, 7, true, resumeFromStart},
	} {
		if got := resumptionAfter(c.last, thisCluster, c.index, c.confirmed); got != c.want {
			t.Errorf("%+v at %d, confirmed %v: %d, want %d", c.last, c.index, c.confirmed, got, c.want)
		}
	}
}

// A client that resumes with an index from another cluster or from a lost log gets everything
// again.
func TestWatchAfterARecovery(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("a"))
	s := start(t, quick(f))
	for _, last := range []string{"fedcba98-2", "fedcba98-99", "99"} {
		c := openWatch(t, s, "?topic=a", last)
		c.expect(`0 resync {}`, `0 topic {"topic":"a","index":2,`+nobody, `2 ready {"index":2}`)
		c.close()
	}
	if c := openWatch(t, s, "?topic=a", ""); c.nextKind(t) == "resync" {
		t.Error("a new client received a resync event")
	}
}

// Every event ID names the cluster, even for a client that resumes with a plain number.
func TestWatchIDsNameTheCluster(t *testing.T) {
	f := newFakeReplica(t)
	f.apply(t, fsm.CreateTopic("a"))
	s := start(t, quick(f))
	openWatch(t, s, "?topic=a", "").expectLines("id: 01234567-0", "event: topic")
	for _, last := range []string{"2", seen(2)} {
		openWatch(t, s, "?topic=a", last).expectLines("id: 01234567-2", "event: ready")
	}
}

// nextKind returns the kind of the next event.
func (c *watchClient) nextKind(t *testing.T) string {
	t.Helper()
	e, err := c.next()
	if err != nil {
		t.Fatal(err)
	}
	return e.kind
}

// A client resumes with an index that this replica has not reached. The replica gets time to catch
// up, and sends the client elsewhere if it cannot. If it is already up to date, the index must be
// from a lost log.
func TestWatchAheadOfTheReplica(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		f.apply(t, fsm.CreateTopic("a"))
		catchUp := func(context.Context) error { return nil }
		f.onFresh = func(ctx context.Context, level consistency.Level) error {
			if level != consistency.Linearizable {
				t.Errorf("read at level %s, want linearizable", level)
			}
			return catchUp(ctx)
		}
		s := start(t, quick(f))

		catchUp = func(context.Context) error {
			f.apply(t, fsm.CreateTopic("b"))
			f.apply(t, fsm.CreateTopic("c"))
			return nil
		}
		c := openWatch(t, s, "", seen(3))
		c.expect(`3 topic {"topic":"c","index":4,`+nobody, `4 ready {"index":4}`)
		c.close()

		catchUp = func(ctx context.Context) error { // the replica is partitioned
			<-ctx.Done()
			return errors.New("no leader")
		}
		response := askToWatch(t.Context(), t, s, "", seen(5))
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), "STALE") {
			t.Errorf("%s %s, %v; want 503 STALE", response.Status, body, err)
		}
		openWatch(t, s, "", seen(4)).expect(`4 ready {"index":4}`) // Any other client needs no leader.

		catchUp = func(context.Context) error { return nil }
		openWatch(t, s, "?topic=a", seen(5)).expect(`0 resync {}`, `0 topic {"topic":"a","index":2,`+nobody,
			`4 ready {"index":4}`)
	})
}

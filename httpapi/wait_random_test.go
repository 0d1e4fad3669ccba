package httpapi

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// sharedLog is the log of a cluster. Each replica follows it at its own pace.
type sharedLog struct {
	mu      sync.Mutex
	entries []logEntry
}

type logEntry struct {
	data []byte
	at   time.Time // when it was committed
}

// commit appends an entry per change. Replicas may apply the changes of one call together or one by one.
func (l *sharedLog) commit(changes ...fsm.Change) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range changes {
		h := fsm.Header{Replica: "id1", Incarnation: 1, First: uint64(len(l.entries)) + 1}
		l.entries = append(l.entries, logEntry{h.AppendEntry(nil, 1, fsm.AppendChange(nil, &c)), time.Now()})
	}
}

// after returns all entries but the first n.
func (l *sharedLog) after(n uint64) []logEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[n:]
}

// laggard is a replica that follows a sharedLog with some delay.
type laggard struct {
	*fakeReplica
	log *sharedLog
}

// FreshAsOf returns the commit time of the oldest unapplied entry, or the current time if there is
// none.
func (f *laggard) FreshAsOf() time.Time {
	// Read the clock first, because the log may grow in the meantime.
	now := time.Now()
	if missing := f.log.after(f.registry.State().Index()); len(missing) > 0 {
		return missing[0].at.Add(-1)
	}
	return now
}

func (f *laggard) Position() (applied uint64, cluster, leader string, lastContact time.Duration) {
	return f.registry.State().Index(), thisCluster, "r1", 0
}

// follow applies batches of up to 16 entries, with pauses of up to 3 ms between them.
func (f *laggard) follow(ctx context.Context, t *testing.T, random *rand.Rand) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(random.IntN(3000)) * time.Microsecond)
		missing := f.log.after(f.registry.State().Index())
		if len(missing) == 0 {
			continue
		}
		index := f.registry.State().Index()
		for _, e := range missing[:min(16, len(missing))] {
			index++
			if _, err := f.registry.Apply(index, e.data); err != nil {
				t.Error(err)
				return
			}
		}
	}
}

// Clients carry their index from replica to replica while channels change. No client may miss a
// change, get an older response, or get the same response before its wait is over.
func TestBlockingQueriesAtRotatingReplicas(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		const replicas, clients, questions = 3, 6, 60
		ctx, cancel := context.WithCancel(t.Context())
		var background, asking sync.WaitGroup
		defer background.Wait()
		defer cancel()
		log := &sharedLog{}
		log.commit(fsm.OpenReplica("r1"), fsm.CreateTopic("t"))
		var servers []*running
		for i := range replicas {
			f := &laggard{&fakeReplica{registry: fsm.New()}, log}
			background.Go(func() { f.follow(ctx, t, rand.New(rand.NewPCG(1, uint64(i)))) })
			servers = append(servers, start(t, Config{Replica: f}))
		}
		background.Go(func() {
			for ctx.Err() == nil {
				log.commit(fsm.CreateChannel("t", "c"), fsm.DeleteChannel("t", "c"))
				time.Sleep(5 * time.Millisecond)
			}
		})
		for client := range clients {
			asking.Go(func() {
				index := uint64(1)
				for i := range questions {
					var err error
					if index, err = askAfter(ctx, t, servers[(client+i)%replicas], index); err != nil {
						t.Errorf("client %d, request %d: %v", client, i, err)
						return
					}
				}
			})
		}
		asking.Wait()
	})
}

// askAfter waits for a change after index, and returns the index of the response.
func askAfter(ctx context.Context, t testing.TB, s *running, index uint64) (uint64, error) {
	const wait = patience / 2
	began := time.Now()
	url := fmt.Sprintf("http://%s/lookup?topic=t&index=%d&wait=%s", s.addr, index, wait)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	response, err := transportOf(t).RoundTrip(request)
	if err != nil {
		return 0, err
	}
	_ = response.Body.Close()
	got, err := strconv.ParseUint(response.Header.Get(headerIndex), 10, 64)
	switch slept := time.Since(began); {
	case err != nil:
	case got <= index:
		err = fmt.Errorf("index=%d returned index %d", index, got)
	case slept >= wait:
		err = fmt.Errorf("index=%d blocked for %s before returning index %d", index, slept, got)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", response.Status, err)
	}
	return got, nil
}

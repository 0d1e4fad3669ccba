package httpapi

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// instanceChannel returns the name of the ephemeral channel of one instance of a service.
func instanceChannel(i int) string { return fmt.Sprintf("storefront-%016x#ephemeral", i) }

// addChannels gives a topic the channels of that many instances. Each adds 40 bytes.
func addChannels(t testing.TB, f *fakeReplica, topic string, instances int) {
	t.Helper()
	for i := range instances {
		f.apply(t, fsm.CreateChannel(topic, instanceChannel(i)))
	}
}

// expectAfter checks that the next event is of the given kind, and when it arrives.
func (c *watchClient) expectAfter(want time.Duration, kind string) watched {
	c.t.Helper()
	began := time.Now()
	e, err := c.next()
	// The simulated network adds less than a millisecond.
	if took := time.Since(began).Round(10 * time.Millisecond); err != nil || e.kind != kind || took != want {
		c.t.Fatalf("got %q after %v (%v), want %q after %v", e.kind, took, err, kind, want)
	}
	return e
}

func TestPauseAfter(t *testing.T) {
	for size, want := range map[int]time.Duration{
		0:        0,
		5120:     0,
		6656:     time.Second / 2,
		8192:     time.Second,
		16 << 20: time.Second,
	} {
		if got := pauseAfter(size); got != want {
			t.Errorf("the pause after %d bytes is %v, want %v", size, got, want)
		}
	}
}

func TestOrdinaryTopicCausesNoPause(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		// The limit applies to each topic, not to their sum.
		for i := range 10 {
			pod := fmt.Sprint("nsqd-checkout-production-", i)
			session := f.apply(t, fsm.OpenSession(fsm.ProducerInfo{
				RemoteAddress:    "[2001:db8:1234:5678:9abc:def0:1234:5678]:54321",
				Hostname:         pod,
				BroadcastAddress: pod + ".nsqd-checkout-production-headless.messaging-production.svc.cluster.local",
				TCPPort:          4150,
				HTTPPort:         4151,
				Version:          "1.3.0",
			}))
			for channel := range 20 {
				f.apply(t, fsm.Register(session, "a", fmt.Sprintf("%064d", channel)))
				f.apply(t, fsm.Register(session, "b", fmt.Sprintf("%064d", channel)))
			}
		}
		c := openWatch(t, start(t, Config{Replica: f}), "", "")
		for _, kind := range []string{"topic", "topic", "ready"} {
			c.expectAfter(0, kind)
		}
		f.apply(t, fsm.CreateTopic("c"))
		c.expectAfter(20*time.Millisecond, "topic")
	})
}

// watchLargeTopic returns a stream of the topics "large" and "other" that has just begun to pause.
func watchLargeTopic(t *testing.T, s *running, f *fakeReplica, query string) *watchClient {
	t.Helper()
	addChannels(t, f, "large", 250)
	f.apply(t, fsm.CreateTopic("other"))
	c := openWatch(t, s, query, "")
	for _, kind := range []string{"topic", "topic", "ready"} {
		c.expectAfter(0, kind)
	}
	return c
}

func TestStreamPausesAfterALargeTopic(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		s := start(t, Config{Replica: f})
		c := watchLargeTopic(t, s, f, "")
		for round := range 2 {
			first := f.apply(t, fsm.CreateChannel("large", fmt.Sprint("first", round)))
			time.Sleep(time.Second / 2)
			last := f.apply(t, fsm.CreateChannel("large", fmt.Sprint("last", round)))
			openWatch(t, s, "", seen(first)).expectAfter(0, "topic") // Resuming does not wait.
			if e := c.expectAfter(time.Second/2, "topic"); e.id != last {
				t.Fatalf("the event has ID %d, want both changes and %d", e.id, last)
			}

			// The pause holds a small topic back too, but does not follow it.
			f.apply(t, fsm.CreateChannel("other", fmt.Sprint("first", round)))
			c.expectAfter(time.Second, "topic")
			f.apply(t, fsm.CreateChannel("large", fmt.Sprint("soon", round)))
			c.expectAfter(20*time.Millisecond, "topic")

			time.Sleep(time.Second)
			f.apply(t, fsm.CreateChannel("large", fmt.Sprint("late", round)))
			c.expectAfter(0, "topic")
		}
	})
}

// In each case, a new channel is already being held back when the change comes.
func TestWhichChangesEndAPause(t *testing.T) {
	const atOnce, atTheEnd = 0, 900 * time.Millisecond
	join := func(spare, _ uint64) fsm.Change { return fsm.Register(spare, "large", "") }
	leave := func(_, last uint64) fsm.Change { return fsm.CloseSession(last) }
	remove := func(_, _ uint64) fsm.Change { return fsm.DeleteTopic("large") }
	tombstone := func(_, _ uint64) fsm.Change { return fsm.Tombstone("large", "n0:4151") }
	unregister := func(_, last uint64) fsm.Change { return fsm.Unregister(last, "large", "") }
	subscribe := func(_, last uint64) fsm.Change { return fsm.Register(last, "large", "d") }
	for name, tt := range map[string]struct {
		nsqds  int
		change func(spare, last uint64) fsm.Change
		kind   string
		after  time.Duration
	}{
		"the first nsqd":          {0, join, "topic", atOnce},
		"an nsqd joins 30":        {30, join, "topic", atOnce},
		"an nsqd joins 31":        {31, join, "topic", atTheEnd},
		"one of 30 leaves":        {30, leave, "topic", atOnce},
		"one of 31 leaves":        {31, leave, "topic", atTheEnd},
		"one of 40 is tombstoned": {40, tombstone, "topic", atOnce},
		"one of 40 deletes it":    {40, unregister, "topic", atOnce},
		"another channel":         {30, subscribe, "topic", atTheEnd},
		"deleted without nsqds":   {0, remove, "gone", atOnce},
		"deleted with 31 nsqds":   {31, remove, "gone", atOnce},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				f := newFakeReplica(t)
				open := func(host string) uint64 {
					return f.apply(t, fsm.OpenSession(fsm.ProducerInfo{
						RemoteAddress:    host + ":1",
						Hostname:         host,
						BroadcastAddress: host,
						TCPPort:          4150,
						HTTPPort:         4151,
						Version:          "1.3.0",
					}))
				}
				spare, last := open("spare"), uint64(0)
				for i := range tt.nsqds {
					last = open(fmt.Sprint("n", i))
					f.apply(t, fsm.Register(last, "large", ""))
				}
				// The second topic is sent last, and asks for a shorter pause.
				addChannels(t, f, "other", 150)
				c := watchLargeTopic(t, start(t, Config{Replica: f}), f, "")
				f.apply(t, fsm.CreateChannel("large", "c"))
				time.Sleep(100 * time.Millisecond)
				f.apply(t, tt.change(spare, last))
				c.expectAfter(tt.after, tt.kind)
				// Only the last update decides about the next pause.
				f.apply(t, fsm.CreateChannel("other", "e"))
				if tt.kind == "gone" {
					c.expectAfter(20*time.Millisecond, "topic")
				} else {
					c.expectAfter(time.Second, "topic")
				}
			})
		})
	}
}

func TestHeartbeatsContinueDuringAPause(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeReplica(t)
		c := watchLargeTopic(t, start(t, Config{Replica: f}), f, "?heartbeat=600ms")
		f.apply(t, fsm.DeleteTopic("other")) // Only the large topic's deletion ends the pause.
		c.expectLines(": heartbeat", "")
		c.expectAfter(400*time.Millisecond, "gone")
	})
}

func TestStaleStreamEndsDuringAPause(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		aged := &agingReplica{fakeReplica: newFakeReplica(t)}
		c := watchLargeTopic(t, start(t, Config{Replica: aged}), aged.fakeReplica, "?max_stale=100ms")
		aged.age.Store(int64(time.Minute))
		began := time.Now()
		if e, err := c.next(); !errors.Is(err, io.EOF) || time.Since(began) > 2*staleRecheck+time.Millisecond {
			t.Errorf("got %q after %v (%v), want the end after two checks", e.kind, time.Since(began), err)
		}
	})
}

// The manual promises an edit by the next heartbeat.
func TestEditEndsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEditedStream(t)
		addChannels(t, e.replica, "a", 250)
		e.open("?topic=a&heartbeat=750ms")
		e.skip()
		e.setNetworks(viaOne)
		e.expect(time.Second/4, "254 topic a@one")
	})
}

// Each stream of a large topic checks each change, which must not cost it a list of the producers.
func TestStreamsShareTheCheckOfAChange(t *testing.T) {
	f := newFakeReplica(t)
	var session uint64
	for i := range 2 * fewProducers {
		session = f.apply(t, fsm.OpenSession(fsm.ProducerInfo{BroadcastAddress: fmt.Sprint("n", i)}))
		f.apply(t, fsm.Register(session, "t", ""))
	}
	previous := f.registry.State()
	f.apply(t, fsm.Register(session, "t", "c"))
	newest := f.registry.State()
	if n := testing.AllocsPerRun(10, func() { hasUrgentChange("t", previous, newest) }); n > 0 {
		t.Errorf("%v allocations for each further stream", n)
	}
}

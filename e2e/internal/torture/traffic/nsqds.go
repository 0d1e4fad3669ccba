package traffic

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/testkit/history"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// nsqdTimeout is how long a real nsqd waits for a lookupd to respond (nsqio/nsq,
// nsqd/lookup_peer.go). A simulated nsqd sends commands more often than a real one, which PINGs
// every 15 s.
const (
	nsqdTimeout = time.Second
	// nsqdPause is the longest pause between two commands.
	nsqdPause = 3 * time.Second
)

// simulate acts as an nsqd that randomly registers and unregisters the topics, and reconnects to a
// random replica whenever it loses its connection. The simulation runs until ctx is canceled.
func (t *Traffic) simulate(ctx context.Context, name string, topics []string, r *rand.Rand) {
	for ctx.Err() == nil {
		replica := pick(r, t.fleet.Replicas)
		t.session(ctx, name, topics, replica, r)
		fleet.Hold(ctx, time.Duration(r.Int64N(int64(nsqdPause))))
	}
}

// session opens one connection and sends commands until one fails.
func (t *Traffic) session(ctx context.Context, name string, topics []string, replica *fleet.Replica, r *rand.Rand) {
	dialing, cancel := context.WithTimeout(ctx, nsqdTimeout)
	defer cancel()
	conn, err := replica.Dial(dialing)
	if err != nil {
		return
	}
	defer conn.Close()
	client := nsqdconn.Conn{Conn: conn, Timeout: nsqdTimeout}
	first := nsqdconn.Handshake(nsqdconn.Identity(name, 4150, 4151))
	for text := first; ctx.Err() == nil; text = drawCommand(topics, r) {
		c := history.Command{Nsqd: name, Replica: replica.Name(), Start: t.now(), Text: text}
		if text == first {
			c.Text = "IDENTIFY"
		}
		c.Response, err = client.Exchange(text)
		c.End = t.now()
		if err != nil {
			c.Failure = err.Error()
			if errors.Is(err, os.ErrDeadlineExceeded) {
				c.Failure = "timeout"
			}
		}
		t.out.Add(c)
		if err != nil {
			return
		}
		fleet.Hold(ctx, time.Duration(r.Int64N(int64(nsqdPause))))
	}
}

// drawCommand returns a random nsqd command.
func drawCommand(topics []string, r *rand.Rand) string {
	switch n := r.IntN(10); {
	case n < 4:
		return "PING\n"
	case n < 8:
		return "REGISTER " + pick(r, topics) + "\n"
	}
	return "UNREGISTER " + pick(r, topics) + "\n"
}

// topicNames returns twenty topic names.
func topicNames(prefix string) []string {
	var all []string
	for i := range 20 {
		all = append(all, fmt.Sprint(prefix, "-", i))
	}
	return all
}

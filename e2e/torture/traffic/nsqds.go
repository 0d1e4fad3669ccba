package traffic

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/internal/testkit/history"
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
	first := identify(name)
	for text := first; ctx.Err() == nil; text = drawCommand(topics, r) {
		c := history.Command{Nsqd: name, Replica: replica.Name(), Start: t.now(), Text: text}
		if text == first {
			c.Text = "IDENTIFY"
		}
		c.Answer, err = exchange(conn, text)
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

// identify returns the protocol magic followed by an IDENTIFY command.
func identify(name string) string {
	const body = `{"broadcast_address":"%s","hostname":"%[1]s","tcp_port":4150,"http_port":4151,"version":"1.3.0"}`
	identity := fmt.Sprintf(body, name)
	return "  V1IDENTIFY\n" + string(binary.BigEndian.AppendUint32(nil, uint32(len(identity)))) + identity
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

// The several function returns twenty topic names.
func several(prefix string) []string {
	var all []string
	for i := range 20 {
		all = append(all, fmt.Sprint(prefix, "-", i))
	}
	return all
}

// exchange sends a command and reads the response, within the one second that nsqd allows.
func exchange(conn net.Conn, text string) (string, error) {
	if err := conn.SetDeadline(time.Now().Add(nsqdTimeout)); err != nil {
		return "", err
	}
	if _, err := io.WriteString(conn, text); err != nil {
		return "", err
	}
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return "", err
	}
	answer := make([]byte, min(binary.BigEndian.Uint32(size[:]), 1<<20))
	_, err := io.ReadFull(conn, answer)
	return string(answer), err
}

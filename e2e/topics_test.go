package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// startGate returns an address that accepts connections but sends no data until open is called. Then it forwards to
// address.
func startGate(t *testing.T, address string) (gate string, open func()) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	opened := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				select {
				case <-opened:
					join(ctx, conn, address)
				case <-ctx.Done():
					conn.Close()
				}
			})
		}
	})
	t.Cleanup(func() {
		cancel()
		listener.Close()
		wg.Wait()
	})
	return listener.Addr().String(), sync.OnceFunc(func() { close(opened) })
}

// publishAtOnce publishes the messages as soon as the nsqd listens, and returns how long the first one took.
func (n *nsqd) publishAtOnce(t *testing.T, topic string, messages []string) time.Duration {
	t.Helper()
	limit := time.Now().Add(patience)
	for {
		conn, err := net.Dial("tcp", n.http)
		if err == nil {
			conn.Close()
			break
		}
		if time.Now().After(limit) {
			t.Fatal(err)
		}
	}
	began := time.Now()
	var first time.Duration
	for i, m := range messages {
		if err := n.publish(topic, m); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			first = time.Since(began)
		}
	}
	return first
}

func numbered(prefix string) (messages []string) {
	for i := range 20 {
		messages = append(messages, fmt.Sprintf("%s %d", prefix, i))
	}
	return messages
}

// TestMissingChannels publishes to an nsqd before any lookupd has answered it, so that the nsqd creates the topic
// without its channels. The replica must create them, and a late consumer must get every message.
func TestMissingChannels(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "-create-missing-channels")
	for _, channel := range []string{"orders&channel=billing", "clicks&channel=a", "clicks&channel=b",
		"clicks&channel=tail%23ephemeral"} {
		if err := c.replicas[0].post("/channel/create?topic=" + channel); err != nil {
			t.Fatal(err)
		}
	}
	gate, open := startGate(t, c.follower(t).tcp)
	n := launchNsqd(t, program("nsqd"), gate)
	early, late := numbered("early"), numbered("late")
	t.Logf("the first message was published %s after the nsqd listened", n.publishAtOnce(t, "orders", early))
	n.publishAtOnce(t, "clicks", early)
	if err := errors.Join(n.hasChannels("orders"), n.hasChannels("clicks")); err != nil {
		t.Fatalf("the nsqd knows channels before a lookupd has answered: %v", err)
	}
	open()
	eventually(t, 30*time.Second, func() error {
		return errors.Join(n.hasChannels("orders", "billing"), n.hasChannels("clicks", "a", "b"))
	})
	n.publishAtOnce(t, "orders", late)
	n.publishAtOnce(t, "clicks", late)
	for _, of := range []struct {
		topic, channel string
		want           []string
	}{
		{"orders", "billing", slices.Concat(early, late)},
		{"clicks", "a", slices.Concat(early, late)}, // the replica creates this channel first
		{"clicks", "b", late},
	} {
		in := &inbox{seen: map[string]bool{}}
		stop := consume(t, of.topic, of.channel, []string{c.replicas[0].http}, in)
		eventually(t, patience, func() error { return in.includes(of.want) })
		stop()
	}
}

// includes returns nil when all these messages have come. Others may have come too.
func (i *inbox) includes(want []string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, m := range want {
		if !i.seen[m] {
			return fmt.Errorf("message %q is missing", m)
		}
	}
	return nil
}

// TestMissingChannelsStayMissingByDefault shows that nsqd misses the channels when the replica does not create them.
func TestMissingChannelsStayMissingByDefault(t *testing.T) {
	t.Parallel()
	l := startRaftlookupd(t)
	if err := l.post("/channel/create?topic=orders&channel=billing"); err != nil {
		t.Fatal(err)
	}
	gate, open := startGate(t, l.tcp)
	n := launchNsqd(t, program("nsqd"), gate)
	n.publishAtOnce(t, "orders", []string{"early"})
	open()
	eventually(t, 30*time.Second, func() error { return l.hasProducers("orders", n.tcp) })
	throughout(t, 3*time.Second, func() error { return n.hasChannels("orders") })
}

// TestEnroll gives an nsqd only the address of a proxy. After lookupctl enroll it must register at all replicas, and
// every lookup must list it all the time.
func TestEnroll(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	proxy := startProxy(t, c.tcp()[0])
	n := startNsqdFor(t, proxy)
	if err := n.post("/topic/create?topic=seen", ""); err != nil {
		t.Fatal(err)
	}
	eventually(t, patience, func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasProducers("seen", n.tcp) })
	})
	out := c.replicas[1].lookupctl(t, "enroll", "--all")
	// The nsqd closes the connection to the proxy only after it has opened others.
	eventually(t, patience, func() error {
		ends, err := c.replicas[1].tryLookupctl(t, "-o", "json", "history", "--kind", "nsqd_disconnected")
		if err == nil && (strings.Count(ends, "\n") != 1 || !strings.Contains(ends, `"unlisted":false`)) {
			err = fmt.Errorf("the ends of connections are %q, want one that leaves the nsqd listed", ends)
		}
		return err
	})
	var lists []string
	if err := n.get("/config/nsqlookupd_tcp_addresses", &lists); err != nil || !slices.Equal(lists, c.tcp()) {
		t.Errorf("the nsqd lists %q, want %q; %v\n%s", lists, c.tcp(), err, out)
	}
	for _, want := range append(c.tcp(), proxy, n.node()) {
		if !strings.Contains(out, want) {
			t.Errorf("%s is not in\n%s", want, out)
		}
	}
	// The nsqd must work with the replicas that it did not know before.
	c.replicas[0].stop(t, syscall.SIGKILL)
	eventually(t, clusterPatience, func() error { return n.post("/topic/create?topic=new", "") })
	eventually(t, clusterPatience, func() error {
		return c.everywhere(func(l *lookupd) error { return l.hasProducers("new", n.tcp) })
	})
}

// TestShadow compares a cluster with two nsqlookupds that have the same nsqd.
func TestShadow(t *testing.T) {
	t.Parallel()
	old := []*lookupd{startNsqlookupd(t), startNsqlookupd(t)}
	c := newCluster(t, 3)
	n := startNsqdFor(t, append([]string{old[0].tcp, old[1].tcp}, c.tcp()...)...)
	if err := n.post("/topic/create?topic=events", ""); err != nil {
		t.Fatal(err)
	}
	shadow := func() (string, error) {
		return c.replicas[0].tryLookupctl(t, "shadow", "--from", strings.Join(addressesOf(old), ","),
			"--for", "2s", "--every", "200ms")
	}
	if out, err := shadow(); err != nil || out != "0 differences in 2 s, safe to cut over\n" {
		t.Errorf("%s%v", out, err)
	}
	if err := old[1].post("/topic/create?topic=forgotten"); err != nil {
		t.Fatal(err)
	}
	if out, err := shadow(); err == nil || !strings.Contains(out, "nsqlookupd  topic forgotten in /topics") ||
		!strings.Contains(out, "1 difference in 2 s") {
		t.Errorf("%s%v", out, err)
	}
}

// TestExportToNsqlookupd copies topics back to an nsqlookupd. An nsqd with one of the topics must get its channel. Only
// topics that no nsqd has may be deleted.
func TestExportToNsqlookupd(t *testing.T) {
	t.Parallel()
	l, stock := startRaftlookupd(t), startNsqlookupd(t)
	n := startNsqdFor(t, stock.tcp)
	for _, err := range []error{
		l.post("/channel/create?topic=ahead&channel=archive"), l.post("/topic/create?topic=orders.eu"),
		stock.post("/topic/create?topic=old"),
		n.post("/topic/create?topic=used", ""), n.post("/channel/create?topic=used&channel=c", ""),
		n.post("/topic/create?topic=ahead", ""),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, patience, func() error {
		return errors.Join(stock.hasProducers("used", n.tcp), stock.hasProducers("ahead", n.tcp))
	})
	file, err := control(t, nil, l.http, "export")
	if err != nil {
		t.Fatal(err)
	}
	out, err := control(t, strings.NewReader(file), stock.http, "apply", "--prune", "-f", "-")
	want := "+ channel archive of topic ahead, also at " + n.node() +
		"\n- topic old\n+ topic orders.eu\n! topic used is not in the file, but at " + n.node() +
		"\n2 created, 1 deleted\n"
	var exit *exec.ExitError
	if out != want || !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("%v\n%s", err, out)
	}
	if err := n.hasChannels("ahead", "archive"); err != nil {
		t.Error(err)
	}
	names, err := namesOf(stock)
	if want := []string{"ahead", "ahead:archive", "orders.eu", "used", "used:c"}; err != nil ||
		!slices.Equal(names, want) {
		t.Errorf("the nsqlookupd has %q, want %q; %v", names, want, err)
	}
}

// control runs lookupctl against the server at that HTTP address.
func control(t *testing.T, stdin io.Reader, address string, args ...string) (stdout string, err error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), programs.lookupctl, append([]string{"--addr", address}, args...)...)
	cmd.Env = subprocess.Environ()
	var out, errs bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, &out, &errs
	if err = cmd.Run(); err != nil {
		err = fmt.Errorf("%w: %s", err, errs.String())
	}
	return out.String(), err
}

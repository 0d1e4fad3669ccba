package features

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

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// startGate returns an address that accepts connections but holds them until open is called, and
// then forwards them to address.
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
					harness.Pipe(ctx, conn, address)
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

// publishImmediately publishes the messages as soon as the nsqd is listening, and returns how long
// the first one took.
func publishImmediately(t *testing.T, n *harness.Nsqd, topic string, messages []string) time.Duration {
	t.Helper()
	limit := time.Now().Add(harness.Timeout)
	for {
		conn, err := net.Dial("tcp", n.HTTP)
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
		if err := n.Publish(topic, m); err != nil {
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

// TestMissingChannels publishes to an nsqd before any lookupd has responded to it, so that the nsqd
// creates the topic without its channels. The replica must create them, and a late consumer must
// receive every message.
func TestMissingChannels(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	for _, channel := range []string{"orders&channel=billing", "clicks&channel=a", "clicks&channel=b",
		"clicks&channel=tail%23ephemeral"} {
		if err := c.Replicas[0].Post("/channel/create?topic=" + channel); err != nil {
			t.Fatal(err)
		}
	}
	gate, open := startGate(t, c.Follower(t).TCP)
	n := harness.LaunchNsqd(t, harness.Program("nsqd"), gate)
	early, late := numbered("early"), numbered("late")
	t.Logf("the first message was published %s after the nsqd listened", publishImmediately(t, n, "orders", early))
	publishImmediately(t, n, "clicks", early)
	if err := errors.Join(n.HasChannels("orders"), n.HasChannels("clicks")); err != nil {
		t.Fatalf("the nsqd has channels before a lookupd has responded: %v", err)
	}
	open()
	harness.Eventually(t, 30*time.Second, func() error {
		return errors.Join(n.HasChannels("orders", "billing"), n.HasChannels("clicks", "a", "b"))
	})
	publishImmediately(t, n, "orders", late)
	publishImmediately(t, n, "clicks", late)
	for _, of := range []struct {
		topic, channel string
		want           []string
	}{
		{"orders", "billing", slices.Concat(early, late)},
		{"clicks", "a", slices.Concat(early, late)},
		{"clicks", "b", slices.Concat(early, late)},
	} {
		in := &harness.Inbox{}
		stop := harness.ConsumeInto(t, of.topic, of.channel, []string{c.Replicas[0].HTTP}, in)
		harness.Eventually(t, harness.Timeout, func() error { return in.Includes(of.want...) })
		stop()
	}
}

// TestChannelDeclaredWhileAnNsqdIsDown restarts an nsqd on its data. It must get the channel that was declared
// meanwhile, but not the one that it has deleted.
func TestChannelDeclaredWhileAnNsqdIsDown(t *testing.T) {
	t.Parallel()
	l := harness.StartRaftlookupd(t)
	n := &harness.Nsqd{TCP: harness.FreeAddress(t), HTTP: harness.FreeAddress(t), Client: harness.NewHTTPClient()}
	t.Cleanup(n.Client.CloseIdleConnections)
	args := []string{"-tcp-address", n.TCP, "-http-address", n.HTTP, "-broadcast-address", "127.0.0.1",
		"-data-path", t.TempDir(), "-lookupd-tcp-address", l.TCP}
	n.Process = harness.StartProcess(t, "nsqd", harness.Program("nsqd"), args...)
	harness.Eventually(t, harness.Timeout, func() error { return n.Post("/topic/create?topic=orders", "") })
	err := n.Post("/channel/create?topic=orders&channel=retired", "")
	harness.Eventually(t, harness.Timeout, func() error { return l.HasChannel("orders", "retired") })
	err = errors.Join(err, n.Post("/channel/create?topic=orders&channel=billing", ""),
		n.Post("/channel/delete?topic=orders&channel=retired", ""))
	n.Stop(t, syscall.SIGTERM)
	harness.Eventually(t, harness.Timeout, func() error { return l.HasProducers("orders") })
	if err = errors.Join(err, l.Post("/channel/create?topic=orders&channel=audit")); err != nil {
		t.Fatal(err)
	}

	n.Process = harness.StartProcess(t, "nsqd", harness.Program("nsqd"), args...)
	harness.Eventually(t, harness.Timeout, func() error { return n.HasChannels("orders", "audit", "billing") })
	messages, in := numbered("message"), &harness.Inbox{}
	publishImmediately(t, n, "orders", messages)
	defer harness.ConsumeInto(t, "orders", "audit", []string{l.HTTP}, in)()
	harness.Eventually(t, harness.Timeout, func() error { return in.Includes(messages...) })
	if err := n.HasChannels("orders", "audit", "billing"); err != nil {
		t.Error(err)
	}
}

// TestEnroll starts an nsqd that knows only a proxy's address. After `lookupctl enroll` it must be
// connected to all replicas, without ever having been unlisted.
func TestEnroll(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3)
	proxy := harness.StartProxy(t, c.TCPAddresses()[0])
	n := harness.StartNsqdFor(t, proxy)
	if err := n.Post("/topic/create?topic=seen", ""); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("seen", n.TCP) })
	})
	out := c.Replicas[1].Lookupctl(t, "enroll", "--all", "--replace")
	// The nsqd closes its connection to the proxy only after it has opened the new ones. It also
	// closes those with which enroll has tested the replicas' addresses.
	closed := 1 + len(c.Replicas)
	harness.Eventually(t, harness.Timeout, func() error {
		ends, err := c.Replicas[1].TryLookupctl(t, "-o", "json", "history", "--kind", "nsqd_disconnected")
		if err == nil && (strings.Count(ends, "\n") != closed || strings.Count(ends, `"unlisted":false`) != closed) {
			err = fmt.Errorf("the disconnects are %q, want %d that leave the nsqd listed", ends, closed)
		}
		return err
	})
	var lists []string
	if err := n.Get("/config/nsqlookupd_tcp_addresses", &lists); err != nil || !slices.Equal(lists, c.TCPAddresses()) {
		t.Errorf("the nsqd lists %q, want %q; %v\n%s", lists, c.TCPAddresses(), err, out)
	}
	for _, want := range append(c.TCPAddresses(), proxy, n.TCP) {
		if !strings.Contains(out, want) {
			t.Errorf("%s is not in\n%s", want, out)
		}
	}
	// The nsqd must keep working through the replicas that it has just learned about.
	c.Replicas[0].Stop(t, syscall.SIGKILL)
	harness.Eventually(t, harness.ClusterTimeout, func() error { return n.Post("/topic/create?topic=new", "") })
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return c.CheckAll(func(l *harness.Lookupd) error { return l.HasProducers("new", n.TCP) })
	})
}

// TestShadow uses `lookupctl shadow` to compare a cluster with two nsqlookupds that serve the same
// nsqd.
func TestShadow(t *testing.T) {
	t.Parallel()
	old := []*harness.Lookupd{harness.StartNsqlookupd(t), harness.StartNsqlookupd(t)}
	c := harness.NewCluster(t, 3)
	n := harness.StartNsqdFor(t, append([]string{old[0].TCP, old[1].TCP}, c.TCPAddresses()...)...)
	if err := n.Post("/topic/create?topic=events", ""); err != nil {
		t.Fatal(err)
	}
	shadow := func() (string, error) {
		return c.Replicas[0].TryLookupctl(t, "shadow", "--from", strings.Join(harness.HTTPAddresses(old), ","),
			"--for", "2s", "--every", "200ms")
	}
	if out, err := shadow(); err != nil || out != "0 differences in 2s, safe to cut over\n" {
		t.Errorf("%s%v", out, err)
	}
	if err := old[1].Post("/topic/create?topic=forgotten"); err != nil {
		t.Fatal(err)
	}
	if out, err := shadow(); err == nil || !strings.Contains(out, "nsqlookupd  topic forgotten in /topics") ||
		!strings.Contains(out, "1 difference in 2s") {
		t.Errorf("%s%v", out, err)
	}
}

// TestExportToNsqlookupd copies topics back to an nsqlookupd. An nsqd that has one of the topics
// must get its channel, and only topics that no nsqd has may be pruned.
func TestExportToNsqlookupd(t *testing.T) {
	t.Parallel()
	l, stock := harness.StartRaftlookupd(t), harness.StartNsqlookupd(t)
	n := harness.StartNsqdFor(t, stock.TCP)
	for _, err := range []error{
		l.Post("/channel/create?topic=ahead&channel=archive"), l.Post("/topic/create?topic=orders.eu"),
		stock.Post("/topic/create?topic=old"),
		n.Post("/topic/create?topic=used", ""), n.Post("/channel/create?topic=used&channel=c", ""),
		n.Post("/topic/create?topic=ahead", ""),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return errors.Join(stock.HasProducers("used", n.TCP), stock.HasProducers("ahead", n.TCP))
	})
	file, err := runLookupctl(t, nil, l.HTTP, "export")
	if err != nil {
		t.Fatal(err)
	}
	out, err := runLookupctl(t, strings.NewReader(file), stock.HTTP, "apply", "--prune", "-f", "-")
	want := "+ channel archive of topic ahead, also on " + n.TCP +
		"\n- topic old\n+ topic orders.eu\n! topic used is not in the file, but exists on " + n.TCP +
		"\n2 created, 1 deleted\n"
	var exit *exec.ExitError
	if out != want || !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("%v\n%s", err, out)
	}
	if err := n.HasChannels("ahead", "archive"); err != nil {
		t.Error(err)
	}
	names, err := harness.TopicsAndChannels(stock)
	if want := []string{"ahead", "ahead:archive", "orders.eu", "used", "used:c"}; err != nil ||
		!slices.Equal(names, want) {
		t.Errorf("the nsqlookupd has %q, want %q; %v", names, want, err)
	}
}

// runLookupctl runs lookupctl against the server at an HTTP address.
func runLookupctl(t *testing.T, stdin io.Reader, address string, args ...string) (stdout string, err error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Programs.Lookupctl, append([]string{"--addr", address}, args...)...)
	cmd.Env = subprocess.Environ()
	var out, errs bytes.Buffer
	cmd.Stdin = stdin
	cmd.Stdout = &out
	cmd.Stderr = &errs
	if err = cmd.Run(); err != nil {
		err = fmt.Errorf("%w: %s", err, errs.String())
	}
	return out.String(), err
}

package compat

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// TestDeliberateDifferences checks each entry of DIFFERENCES.md: raftlookupd behaves as documented,
// and nsqlookupd behaves differently.
func TestDeliberateDifferences(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	w := startTwins(t)
	t.Run("one producer is listed once", func(t *testing.T) { testListedOnce(t, w) })
	t.Run("listings are sorted", func(t *testing.T) { testSorted(t, w.ours) })
	t.Run("names survive a restart", testNamesSurvive)
	t.Run("negative size of IDENTIFY", testNegativeSize)
	t.Run("size of IDENTIFY", func(t *testing.T) { testIdentifySize(t, w) })
	t.Run("length of a line", func(t *testing.T) { testLineLength(t, w) })
	t.Run("tombstone of all topics", func(t *testing.T) { testTombstoneAll(t, w.ours) })
	t.Run("silence before the magic", func(t *testing.T) {
		testSilence(t, w.ours, 5*time.Second, "")
	})
	t.Run("silence before IDENTIFY", func(t *testing.T) {
		testSilence(t, w.ours, 15*time.Second, nsqdconn.Magic)
	})
}

func testListedOnce(t *testing.T, w twins) {
	const topic, key = "listed-once", "nsqd-once:4150"
	theirs := []*nsqdconn.Conn{harness.MustConnect(t, w.oracle, "nsqd-once", topic),
		harness.MustConnect(t, w.oracle, "nsqd-once", topic)}
	if err := errors.Join(w.oracle.HasProducers(topic, key, key), w.oracle.HasNodes(key, key)); err != nil {
		t.Errorf("no difference left: %v", err)
	}
	ours := []*nsqdconn.Conn{harness.MustConnect(t, w.ours, "nsqd-once", topic),
		harness.MustConnect(t, w.ours, "nsqd-once", topic)}
	once := func() error { return errors.Join(w.ours.HasProducers(topic, key), w.ours.HasNodes(key)) }
	if err := once(); err != nil {
		t.Error(err)
	}
	newest := ours[1].LocalAddr().String()
	// A local read does not wait for a slow commit, and the second connection adds no producer that it must list.
	var a harness.LookupResponse
	err := w.ours.Get("/lookup?consistency=linearizable&topic="+topic, &a)
	if err != nil || a.Producers[0].RemoteAddress != newest {
		t.Errorf("listed %+v, %v; want the newest connection, %s", a.Producers, err, newest)
	}
	ours[1].Close()
	oldest := ours[0].LocalAddr().String()
	harness.Eventually(t, harness.Timeout, func() error {
		a, err := w.ours.Lookup(topic)
		if err == nil && (len(a.Producers) != 1 || a.Producers[0].RemoteAddress != oldest) {
			err = fmt.Errorf("listed %+v, want the connection that is left, %s", a.Producers, oldest)
		}
		return err
	})
	if err := once(); err != nil {
		t.Error(err)
	}
	for _, c := range []*nsqdconn.Conn{ours[0], theirs[0], theirs[1]} {
		c.Close()
	}
	harness.Eventually(t, harness.Timeout, func() error {
		return w.both(func(l *harness.Lookupd) error { return errors.Join(l.HasProducers(topic), l.HasForgotten(key)) })
	})
}

func testSorted(t *testing.T, l *harness.Lookupd) {
	addresses := []string{"nsqd-3", "nsqd-1", "nsqd-10", "nsqd-2"}
	names := []string{"s-b", "s-a#ephemeral", "s-c", "s-A", "s-10", "s-9"}
	for i, address := range addresses {
		for j := range names {
			name := names[(i+j)%len(names)]
			harness.MustConnect(t, l, address, name+" "+names[(i*j)%len(names)], "sorted "+name)
		}
	}
	topics, err := l.Topics()
	if err != nil || len(topics) <= len(names) || !slices.IsSorted(topics) {
		t.Errorf("topics %v, %v", topics, err)
	}
	channels, err := l.Channels("sorted")
	if err != nil || len(channels) != len(names) || !slices.IsSorted(channels) {
		t.Errorf("channels %v, %v", channels, err)
	}
	a, err := l.Lookup("sorted")
	if err != nil || len(a.Producers) != len(addresses) || !byProducer(a.Producers) || !slices.IsSorted(a.Channels) {
		t.Errorf("lookup %+v, %v", a, err)
	}
	nodes, err := l.Nodes()
	if err != nil || len(nodes) != len(addresses) || !byProducer(nodes) {
		t.Errorf("nodes %v, %v", harness.Keys(nodes), err)
	}
	for _, n := range nodes {
		if !slices.IsSorted(n.Topics) {
			t.Errorf("topics of %s are %v", n.Key(), n.Topics)
		}
	}
}

// byProducer reports whether producers are sorted by address, then port.
func byProducer(producers []harness.Producer) bool {
	return slices.IsSortedFunc(producers, func(a, b harness.Producer) int {
		return cmp.Or(cmp.Compare(a.BroadcastAddress, b.BroadcastAddress), cmp.Compare(a.TCPPort, b.TCPPort))
	})
}

func testNamesSurvive(t *testing.T) {
	t.Parallel()
	restarted := func(l *harness.Lookupd) []string {
		if err := l.Post("/channel/create?topic=kept&channel=too"); err != nil {
			t.Fatal(err)
		}
		l.Stop(t, syscall.SIGTERM)
		l.Start(t)
		topics, err := l.Topics()
		if err != nil {
			t.Fatal(err)
		}
		return topics
	}
	if got := restarted(harness.StartNsqlookupd(t)); len(got) != 0 {
		t.Errorf("the difference is gone: nsqlookupd has %v", got)
	}
	ours := harness.StartRaftlookupd(t)
	if got := restarted(ours); !slices.Equal(got, []string{"kept"}) {
		t.Errorf("topics are %v, want [kept]", got)
	}
	if got, err := ours.Channels("kept"); err != nil || !slices.Equal(got, []string{"too"}) {
		t.Errorf("channels are %v, %v, want [too]", got, err)
	}
}

// negativeSizes are IDENTIFY commands with the body sizes -1 and -2³¹.
var negativeSizes = []string{"IDENTIFY\n\xff\xff\xff\xff", "IDENTIFY\n\x80\x00\x00\x00"}

func testNegativeSize(t *testing.T) {
	t.Parallel()
	theirs := harness.StartNsqlookupd(t)
	sendHostile(t, theirs, negativeSizes[0])
	if code := theirs.WaitExit(t); code == 0 {
		t.Error("no difference left: nsqlookupd exited with code 0")
	}
	ours := harness.StartRaftlookupd(t)
	for _, hostile := range negativeSizes {
		c := sendHostile(t, ours, hostile)
		expectRejection(t, c, "E_BAD_BODY")
		if err := ours.Serving(); err != nil {
			t.Errorf("after %q: %v", hostile, err)
		}
	}
}

func sendHostile(t *testing.T, l *harness.Lookupd, text string) *nsqdconn.Conn {
	t.Helper()
	c, err := nsqdconn.Open(l.TCP)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.Send(text); err != nil {
		t.Fatal(err)
	}
	return c
}

// expectRejection checks that the server responds with the error code and then closes the
// connection.
func expectRejection(t *testing.T, c *nsqdconn.Conn, code string) {
	t.Helper()
	a, err := c.ReadResponse()
	if err != nil || !strings.HasPrefix(a, code) {
		t.Errorf("response = %q, %v; want %s", a, err, code)
	}
	if closed, err := c.WaitClosed(harness.CloseTimeout); !closed {
		t.Errorf("the connection is open, %v", err)
	}
}

// maxBody is the largest IDENTIFY body that raftlookupd accepts.
const maxBody = 64 << 10

// bodyOf returns a valid IDENTIFY body of exactly size bytes.
func bodyOf(size int) string {
	body := nsqdconn.Identity("nsqd-size", 4150, 4151)
	return body + strings.Repeat(" ", size-len(body))
}

func testIdentifySize(t *testing.T, w twins) {
	tooLarge := nsqdconn.IdentifyCommand(bodyOf(maxBody + 1))
	if a, err := sendHostile(t, w.oracle, tooLarge).ReadResponse(); err != nil || !strings.HasPrefix(a, "{") {
		t.Errorf("the difference is gone: nsqlookupd responded %q, %v", a, err)
	}
	largest := sendHostile(t, w.ours, nsqdconn.IdentifyCommand(bodyOf(maxBody)))
	if a, err := largest.ReadResponse(); err != nil || !strings.HasPrefix(a, "{") {
		t.Errorf("%d bytes: response = %q, %v", maxBody, a, err)
	}
	// The declared size alone must trigger the error, because the body may never arrive.
	expectRejection(t, sendHostile(t, w.ours, tooLarge[:len("IDENTIFY\n")+4]), "E_BAD_BODY")
	expectRejection(t, sendHostile(t, w.ours, "IDENTIFY\n\x7f\xff\xff\xff"), "E_BAD_BODY")
}

// maxLine is the longest command line that raftlookupd accepts, including the newline.
const maxLine = 4 << 10

func testLineLength(t *testing.T, w twins) {
	tooLong := "PING " + strings.Repeat("x", maxLine-len("PING ")) + "\n"
	if a, err := sendHostile(t, w.oracle, tooLong).ReadResponse(); err != nil || a != "OK" {
		t.Errorf("the difference is gone: nsqlookupd responded %q, %v", a, err)
	}
	longest := tooLong[:maxLine-1] + "\n"
	if a, err := sendHostile(t, w.ours, longest).ReadResponse(); err != nil || a != "OK" {
		t.Errorf("%d bytes: response = %q, %v", len(longest), a, err)
	}
	expectRejection(t, sendHostile(t, w.ours, tooLong), "E_INVALID")
	// A line without a newline is rejected too, rather than buffered indefinitely.
	expectRejection(t, sendHostile(t, w.ours, strings.Repeat("x", 2*maxLine)), "E_INVALID")
}

// testTombstoneAll checks that topic=* tombstones a producer for all of its topics. nsqlookupd
// picks one of them at random.
func testTombstoneAll(t *testing.T, l *harness.Lookupd) {
	topics := []string{"tombstone-1", "tombstone-2", "tombstone-3"}
	harness.MustConnect(t, l, "nsqd-stone", topics...)
	if err := l.Post("/topic/tombstone?topic=*&node=nsqd-stone:4151"); err != nil {
		t.Fatal(err)
	}
	for _, topic := range topics {
		if err := l.HasProducers(topic); err != nil {
			t.Error(err)
		}
	}
}

// testSilence sends the given string and nothing more, and checks that the server closes the
// connection after the given time.
func testSilence(t *testing.T, l *harness.Lookupd, after time.Duration, said string) {
	t.Parallel()
	c, err := nsqdconn.Dial(l.TCP)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	start := time.Now()
	if err := c.Send(said); err != nil {
		t.Fatal(err)
	}
	if said != "" {
		_ = c.SetReadDeadline(start.Add(after + 3*time.Second))
		if got, _ := io.ReadAll(c); !strings.HasSuffix(string(got), "within "+after.String()+" of connecting") {
			t.Errorf("response %q does not name the limit", got)
		}
	}
	closed, err := c.WaitClosed(after + 3*time.Second)
	if took := time.Since(start); !closed || took < after-time.Second {
		t.Errorf("closed = %v after %v, %v; want a close after %v", closed, took, err, after)
	}
}

package features

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// startCapped starts a replica that the kernel kills if it uses more memory than the limit.
func startCapped(t *testing.T, limit int, args ...string) *harness.Lookupd {
	t.Helper()
	harness.SkipForNsqlookupd(t)
	group := limitedGroup(t, limit)
	l := harness.NewRaftlookupd(t, args...)
	shell := []string{"-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, l.Bin}
	l.Process = harness.StartProcess(t, l.Name, "/bin/sh", append(shell, l.Args...)...)
	harness.Eventually(t, harness.Timeout, l.Serving)
	return l
}

// rawRequest is an HTTP request that is sent in parts: first text, then piece the given number of
// times, then end.
type rawRequest struct {
	text  string
	piece string
	times int
	end   string
}

// postRepeated returns a POST whose body is piece repeated the given number of times.
func postRepeated(target, piece string, times int) rawRequest {
	return rawRequest{
		text:  fmt.Sprintf("POST %s HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n\r\n", target, len(piece)*times),
		piece: piece,
		times: times,
	}
}

// postChunked is like postRepeated, but uses chunked encoding.
func postChunked(target, piece string, times int) rawRequest {
	return rawRequest{
		text:  "POST " + target + " HTTP/1.1\r\nHost: h\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n",
		piece: fmt.Sprintf("%x\r\n%s\r\n", len(piece), piece),
		times: times,
		end:   "0\r\n\r\n",
	}
}

// getWithHeader returns a GET with one header whose value is piece repeated the given number of
// times.
func getWithHeader(target, piece string, times int) rawRequest {
	return rawRequest{
		text:  "GET " + target + " HTTP/1.1\r\nHost: h\r\nX: ",
		piece: piece,
		times: times,
		end:   "\r\n\r\n",
	}
}

// unfinished returns the request without its last piece and its end.
func (r rawRequest) unfinished() rawRequest {
	r.times, r.end = r.times-1, ""
	return r
}

// send returns the response's status code and body, or the text of an error. Like many clients, it
// reads nothing until it has written the whole request.
func (r rawRequest) send(address string) string {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(2 * time.Minute))
	_, err = io.WriteString(c, r.text)
	for i := 0; i < r.times && err == nil; i++ {
		_, err = io.WriteString(c, r.piece)
	}
	if err == nil {
		_, err = io.WriteString(c, r.end)
	}
	if err != nil {
		return err.Error()
	}
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return err.Error()
	}
	var body []byte
	if response.Header.Get("Content-Type") != "text/event-stream" {
		body, _ = io.ReadAll(response.Body)
	}
	return fmt.Sprintf("%d %s", response.StatusCode, body)
}

func watchOf(topics, nameLength int) rawRequest {
	var query strings.Builder
	for i := range topics {
		fmt.Fprintf(&query, "&topic=%0*d", nameLength, i)
	}
	return getWithHeader("/watch?heartbeat=1s"+query.String(), "x", 1)
}

// TestRequestLimits concurrently sends requests just below and far above each size limit, and requests
// that never end, to a replica under a memory cap. Every rejection must reach the client and name the
// limit. A busy machine cannot pace a request, so httpapi tests slow requests in virtual time.
func TestRequestLimits(t *testing.T) {
	t.Parallel()
	l := startCapped(t, 128*mebibyte)
	const create, apply, restore = "/topic/create?topic=t", "/topics/apply", "/cluster/restore"
	kib, mib := strings.Repeat("x", 1<<10), strings.Repeat(" ", mebibyte)
	const object = `{"action":"create","topic":"t"}`
	change := func(size int) string { return mib[:size-len(object)] + object }
	drain := "/producer/drain?node=n:1&reason="
	expect := func(name string, request rawRequest, code, limit string) {
		got := request.send(l.HTTP)
		namesLimit := strings.Contains(got, "limit") && strings.Contains(got, limit)
		if !strings.HasPrefix(got, code) || namesLimit != (limit != "") {
			t.Errorf("%s: %.200s; want %s %s", name, got, code, limit)
		}
	}
	expectTimeout := func(name string, request rawRequest, code, limit string) {
		began := time.Now()
		expect(name, request.unfinished(), code, limit)
		if took := time.Since(began); took < 10*time.Second {
			t.Errorf("%s: rejected after only %v", name, took)
		}
	}

	var wg sync.WaitGroup
	for name, test := range map[string]struct {
		request     rawRequest
		code, limit string
	}{
		"header below":       {getWithHeader("/ping", kib, 95), "200", ""},
		"header above":       {getWithHeader("/ping", kib, 20<<10), "431", "96 KiB"},
		"query below":        {postRepeated(create+strings.Repeat("&a", 9_999), "", 0), "200", ""},
		"query above":        {postRepeated(create+strings.Repeat("&a", 40_000), "", 0), "400", "10000 parameters"},
		"watch below":        {watchOf(1000, 64), "200", ""},
		"watch above":        {watchOf(7000, 4), "400", "1000 topics"},
		"reason below":       {postRepeated(drain+kib, "", 0), "4", ""}, // rejected because the node is unknown
		"reason above":       {postRepeated(drain+strings.Repeat(kib, 50), "", 0), "400", "1024 bytes"},
		"body below":         {postRepeated(create, mib, 1), "200", ""},
		"body above":         {postRepeated(create, mib, 30), "400", "1 MiB"},
		"body above chunked": {postChunked(create, mib, 30), "400", "1 MiB"},
		"apply above":        {postRepeated(apply, mib, 130), "413", "32 MiB"},
		"object below":       {postRepeated(apply, change(mebibyte), 1), "200", ""},
		"object above":       {postRepeated(apply, mib, 30), "413", "1 MiB"},
	} {
		wg.Go(func() { expect(name, test.request, test.code, test.limit) })
	}
	wg.Go(func() { expectTimeout("header unfinished", getWithHeader("/ping", "x", 2), "408", "10s") })
	wg.Go(func() { expectTimeout("body unfinished", postRepeated(create, "x", 2), "400", "10s") })
	wg.Go(func() {
		expectTimeout("apply unfinished", postRepeated(apply, change(40), 2), "400", "10s for each 64 KiB")
	})
	// Only one restore runs at a time, and two of the largest bodies would use up the shared budget.
	wg.Go(func() {
		expect("restore above", postRepeated(restore, mib, 300), "413", "256 MiB")
		expectTimeout("restore unfinished", postRepeated(restore, "x", 2), "400", "10s for each 64 KiB")
	})
	expect("apply below", postRepeated(apply, change(64<<10), 512), "200", "")
	expect("apply above chunked", postChunked(apply, change(mebibyte), 200), "413", "32 MiB")
	wg.Wait()

	for want, text := range map[string]string{
		"longer than 4096 bytes": strings.Repeat("x", 100<<10),
		"between 0 and 65536":    "IDENTIFY\n\x7f\xff\xff\xff",
		"OK":                     fmt.Sprintf("%-4095s\n", "PING"),
		"tcp_port":               nsqdconn.IdentifyCommand(fmt.Sprintf("%65536s", nsqdconn.Identity("n", 4150, 4151))),
	} {
		c, err := nsqdconn.Open(l.TCP)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.Send(text) // only the response matters
		if got, err := c.ReadResponse(); !strings.Contains(got, want) {
			t.Errorf("%.20q: %q, %v; want %q", text, got, err, want)
		}
		_ = c.Close()
	}
}

// TestConcurrentLargeBodies sends six bodies of 31 MiB, with a million changes each, to a replica
// whose memory cap is less than their sum. The topic limit fails each request soon after it has
// been read.
func TestConcurrentLargeBodies(t *testing.T) {
	t.Parallel()
	l := startCapped(t, 128*mebibyte, "-max-topics", "100")
	var changes strings.Builder
	for i := 0; changes.Len() < mebibyte; i++ {
		fmt.Fprintf(&changes, `{"action":"create","topic":"%d"}`, i)
	}
	var wg sync.WaitGroup
	for range 6 {
		wg.Go(func() {
			got := postRepeated("/topics/apply", changes.String(), 31).send(l.HTTP)
			if !strings.Contains(got, "-max-topics") && !strings.Contains(got, "limit of 64 MiB") {
				t.Errorf("got %.200s", got)
			}
		})
	}
	wg.Wait()
	if topics, err := l.Topics(); len(topics) != 100 {
		t.Errorf("%d topics under a limit of 100, %v", len(topics), err)
	}
}

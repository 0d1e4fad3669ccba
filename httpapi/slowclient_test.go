package httpapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestDefaultTimeLimits sends requests that are just faster and just slower than the default time
// limits allow. Like many clients, it reads nothing until it has written the whole request.
func TestDefaultTimeLimits(t *testing.T) {
	const (
		inTime = 9900 * time.Millisecond
		late   = 10100 * time.Millisecond
		// veryLate leaves several parts to be sent after the rejection.
		veryLate = 15 * time.Second
		parts    = 8

		header     = "GET /ping HTTP/1.1\r\nHost: h\r\nConnection: close\r\nX: "
		slowHeader = "the request line and header did not arrive within the limit of 10s"
		slowBody   = "the request body did not arrive within the limit of 10s"
		slowChunk  = "the request body arrived too slowly: the limit is 10s for each 64 KiB"
	)
	post := func(target string, size int) string {
		return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: h\r\nConnection: close\r\nContent-Length: %d\r\n\r\n",
			target, size)
	}
	small, chunk := strings.Repeat("x", parts), paddedChange(bodyChunk)
	large := slices.Repeat([]string{chunk}, 4)
	for name, test := range map[string]struct {
		// start is sent at once. Then each of blocks is sent in parts, which take perBlock together.
		start    string
		blocks   []string
		perBlock time.Duration
		status   string
		reason   string
	}{
		"header in time":   {header, []string{"xxxx\r\n\r\n"}, inTime, "200", ""},
		"header late":      {header, []string{"xxxx\r\n\r\n"}, late, "408", slowHeader},
		"header very late": {header, []string{"xxxx\r\n\r\n"}, veryLate, "408", slowHeader},
		"body in time":     {post("/topic/create?topic=t", parts), []string{small}, inTime, "200", ""},
		"body late":        {post("/topic/create?topic=t", parts), []string{small}, late, "400", slowBody},
		"body very late":   {post("/topic/create?topic=t", parts), []string{small}, veryLate, "400", slowBody},
		"apply in time":    {post(applyPath, 4*bodyChunk), large, inTime, "200", ""},
		"apply late":       {post(applyPath, bodyChunk), []string{chunk}, late, "400", slowChunk},
		"restore in time":  {post(restorePath, 4*bodyChunk), large, inTime, "200", ""},
		"restore late":     {post(restorePath, bodyChunk), []string{chunk}, late, "400", slowChunk},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				replica := newFakeReplica(t)
				replica.Operations = &restoreCounter{}
				c := dial(t, start(t, Config{Replica: replica}).addr)
				if err := c.SetDeadline(time.Now().Add(time.Hour)); err != nil {
					t.Fatal(err)
				}
				c.send(test.start)
				for _, block := range test.blocks {
					for part := range slices.Chunk([]byte(block), len(block)/parts) {
						time.Sleep(test.perBlock / parts)
						c.send(string(part))
					}
				}
				got := c.receive()
				if !strings.HasPrefix(got, "HTTP/1.1 "+test.status) || !strings.Contains(got, test.reason) {
					t.Errorf("got %q, want status %s and %q", got, test.status, test.reason)
				}
			})
		})
	}
}

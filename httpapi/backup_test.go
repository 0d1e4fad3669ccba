package httpapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/snapfile"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
)

// fakeBackups serves a fixed string as the snapshot, and accepts any body for a restore.
type fakeBackups struct {
	Operations

	// Set before serving.
	text                  string
	backupErr, restoreErr error
	breaks                error              // returned after writing text
	lasts                 time.Duration      // how long a restore takes after reading the body
	created               []api.RegistryName // what a preview lists as missing

	got     chan string // the body of each restore
	foreign bool        // the argument of the last restore
}

func newFakeBackups() *fakeBackups { return &fakeBackups{got: make(chan string, 10)} }

func (f *fakeBackups) Backup(context.Context) (snapfile.Header, func(io.Writer) error, error) {
	return snapfile.Header{Index: 42}, func(w io.Writer) error {
		if n, err := io.WriteString(w, f.text); err != nil || n != len(f.text) {
			return errors.Join(err, fmt.Errorf("wrote %d of %d", n, len(f.text)))
		}
		return f.breaks
	}, f.backupErr
}

func (f *fakeBackups) RestoreBackup(
	ctx context.Context,
	by fsm.Requester,
	body io.Reader,
	o api.RestoreOptions,
) (api.RestoreReport, error) {
	if f.restoreErr != nil {
		return api.RestoreReport{}, f.restoreErr
	}
	b, err := io.ReadAll(body)
	if err != nil {
		return api.RestoreReport{}, fmt.Errorf("read backup: %w", err)
	}
	if n, err := body.Read(make([]byte, 1)); n != 0 || !errors.Is(err, io.EOF) {
		return api.RestoreReport{}, fmt.Errorf("read after EOF: %d %w", n, err)
	}
	if f.lasts > 0 {
		select {
		case <-ctx.Done():
			return api.RestoreReport{}, ctx.Err()
		case <-time.After(f.lasts):
		}
	}
	f.foreign = o.Foreign
	f.got <- string(b)
	return api.RestoreReport{Restored: api.Restored{
		TopicsCreated:   1,
		ChannelsCreated: 2,
		TopicsRemoved:   3,
		ChannelsRemoved: 4,
		TopicsKept:      5,
		ChannelsKept:    6,
		Index:           7,
	}}, nil
}

func (f *fakeBackups) PreviewRestore(
	_ context.Context, body io.Reader, o api.RestoreOptions,
) (api.RestoreReport, error) {
	b, err := io.ReadAll(body)
	name := api.RegistryName{Topic: fmt.Sprint(len(b)), Channel: fmt.Sprint(o.Foreign)}
	return api.RestoreReport{DryRun: true, Created: f.created, Removed: []api.RegistryName{name}}, err
}

func startBackups(t *testing.T, f *fakeBackups, alter func(*Config)) *running {
	t.Helper()
	cfg := Config{Replica: withOperations(t, f)}
	if alter != nil {
		alter(&cfg)
	}
	return start(t, cfg)
}

// getSnapshot downloads a snapshot with an ordinary HTTP client.
func getSnapshot(t *testing.T, s *running) (*http.Response, string, error) {
	t.Helper()
	transport := &http.Transport{DisableKeepAlives: true}
	client := &http.Client{Timeout: patience, Transport: transport}
	response, err := client.Get("http://" + s.addr + "/cluster/snapshot")
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(response.Body)
	_ = response.Body.Close()
	return response, string(b), err
}

func TestSnapshot(t *testing.T) {
	f := newFakeBackups()
	f.text = strings.Repeat("0123456789", 100_000)
	log, logged := newLog(slog.LevelInfo)
	s := startBackups(t, f, func(c *Config) { c.Logger = log })
	response, body, err := getSnapshot(t, s)
	if err != nil || response.StatusCode != http.StatusOK || body != f.text {
		t.Fatalf("%d, %d bytes, %v", response.StatusCode, len(body), err)
	}
	for name, want := range map[string]string{
		"Content-Type":        "application/octet-stream",
		"Content-Disposition": `attachment; filename="raftlookupd-42.snapshot"`,
	} {
		if got := response.Header.Get(name); got != want {
			t.Errorf("%s %q, want %q", name, got, want)
		}
	}
	eventually.True(t, patience, "the log line", func() error {
		if !strings.Contains(logged.String(), "200 GET /cluster/snapshot") {
			return errors.New(logged.String())
		}
		return nil
	})
}

// A client must be able to tell an incomplete snapshot from a complete one.
func TestTruncatedSnapshotIsDetectable(t *testing.T) {
	for _, size := range []int{0, 100, 100_000} {
		f := newFakeBackups()
		f.text, f.breaks = strings.Repeat("x", size), errors.New("broken")
		log, logged := newLog(slog.LevelWarn)
		s := startBackups(t, f, func(c *Config) { c.Logger = log })
		c := dial(t, s.addr)
		c.send("GET /cluster/snapshot HTTP/1.1\r\nHost: h\r\n\r\n")
		if got := c.receive(); strings.HasSuffix(got, "0\r\n\r\n") || strings.Contains(got, "Content-Length") {
			t.Errorf("size %d: a truncated response looks complete: %.300q", size, got)
		}
		if !strings.Contains(logged.String(), "broken") {
			t.Errorf("size %d: the error is missing from the log %q", size, logged)
		}
	}
}

func TestSnapshotErrors(t *testing.T) {
	f := newFakeBackups()
	f.backupErr = api.ErrNotReady
	s := startBackups(t, f, nil)
	if got, want := exchange(t, s.addr, "GET /cluster/snapshot", ""),
		jsonResponse("503 Service Unavailable", `{"message":"NOT_READY"}`); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// WriteTimeout applies to each chunk, not to the whole snapshot.
func TestSnapshotWithSlowClient(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeBackups()
		f.text = big + big
		s := startBackups(t, f, func(c *Config) { c.WriteTimeout = ample })
		c := dial(t, s.addr)
		c.send("GET /cluster/snapshot HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
		got := 0
		for b := make([]byte, len(f.text)/16); ; {
			n, err := io.ReadFull(c, b)
			got += n
			if err != nil {
				break
			}
			// In total this takes twice the timeout of one chunk.
			time.Sleep(ample / 8)
		}
		if got < len(f.text) {
			t.Errorf("received %d of %d bytes", got, len(f.text))
		}
		stuck := dial(t, s.addr)
		stuck.send("GET /cluster/snapshot HTTP/1.1\r\nHost: h\r\n\r\n")
		eventually.True(t, patience, "the server closes the connection", func() error {
			if n := s.open(); n != 0 {
				return fmt.Errorf("%d connections are open", n)
			}
			return nil
		})
	})
}

func chunked(text string) string { return fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(text), text) }

const restored = `{"message":"RESTORED","topics_created":1,"channels_created":2,` +
	`"topics_removed":3,"channels_removed":4,"topics_kept":5,"channels_kept":6,"index":7}`

func TestRestore(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeBackups()
		s := startBackups(t, f, func(c *Config) { c.MaxBodyBytes = 4 })
		large := strings.Repeat("x", 2<<20)
		for query, foreign := range map[string]bool{
			"":                       false,
			"?force=false":           false,
			"?force=true":            true,
			"?dry_run=false&other=x": false,
		} {
			if got := exchange(t, s.addr, "POST /cluster/restore"+query, chunked(large)); got != okJSON(restored) {
				t.Fatalf("%q: got %q", query, got)
			}
			if got := receive(t, f.got, "the body"); got != large || f.foreign != foreign {
				t.Errorf("%q: %d bytes, foreign %v", query, len(got), f.foreign)
			}
		}
		// The larger body limit does not apply to other routes.
		for _, line := range []string{"POST /topic/create?topic=t", "GET /cluster/snapshot"} {
			if got := exchange(t, s.addr, line, chunked("12345")); !strings.HasPrefix(got, "HTTP/1.1 400 ") {
				t.Errorf("%s: got %q", line, got)
			}
		}
	})
}

func TestRestoreWithoutABody(t *testing.T) {
	f := newFakeBackups()
	s := startBackups(t, f, nil)
	if got := exchange(t, s.addr, "POST /cluster/restore", ""); got != okJSON(restored) {
		t.Errorf("got %q", got)
	}
	if got := receive(t, f.got, "the body"); got != "" {
		t.Errorf("body %q", got)
	}
}

func TestRestoreErrors(t *testing.T) {
	for _, c := range []struct {
		err          error
		query        string
		status, body string
	}{
		{&api.Error{Code: 400, Message: "BAD_SNAPSHOT", Reason: "damaged"}, "", "400 Bad Request",
			`{"message":"BAD_SNAPSHOT","reason":"damaged"}`},
		{&api.Error{
			Code:    409,
			Message: "FOREIGN_SNAPSHOT",
			Reason:  "whose",
		}, "", "409 Conflict", `{"message":"FOREIGN_SNAPSHOT","reason":"whose"}`},
		{errors.New("x"), "", "500 Internal Server Error", `{"message":"INTERNAL_ERROR"}`},
		{nil, "?force=maybe", "400 Bad Request", `{"message":"INVALID_ARG_FORCE"}`},
		{nil, "?force=%zz", "400 Bad Request", `{"message":"INVALID_REQUEST"}`},
	} {
		f := newFakeBackups()
		f.restoreErr = c.err
		s := startBackups(t, f, nil)
		if got, want := exchange(t, s.addr, "POST /cluster/restore"+c.query, chunked("text")),
			jsonResponse(c.status, c.body); got != want {
			t.Errorf("%v %s: got %q, want %q", c.err, c.query, got, want)
		}
	}
}

func TestOversizedRestore(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeBackups()
		s := startBackups(t, f, func(c *Config) { c.MaxSnapshotBytes = 1000 })
		if got := exchange(t, s.addr, "POST /cluster/restore",
			chunked(strings.Repeat("x", 1000))); got != okJSON(restored) {
			t.Errorf("at the limit: got %q", got)
		}
		got := exchange(t, s.addr, "POST /cluster/restore", chunked(strings.Repeat("x", 1001)))
		if !strings.HasPrefix(got, "HTTP/1.1 413 ") ||
			!strings.Contains(got,
				`{"message":"TOO_LARGE",`+
					`"reason":"nothing was restored: the request body exceeds the limit of 1000 bytes"}`) {
			t.Errorf("above the limit: got %q", got)
		}
	})
}

// BodyTimeout applies to each chunk, not to the whole body.
func TestRestoreWithSlowClient(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeBackups()
		s := startBackups(t, f, func(c *Config) { c.BodyTimeout = ample })
		c := dial(t, s.addr)
		const pieces = 16
		c.send("POST /cluster/restore HTTP/1.1\r\nHost: h\r\nConnection: close\r\n")
		c.send(fmt.Sprintf("Content-Length: %d\r\n\r\n", pieces*chunkBytes))
		for range pieces {
			c.send(strings.Repeat("x", chunkBytes))
			// In total this takes twice the timeout of one chunk.
			time.Sleep(ample / 8)
		}
		if got := ownLines.ReplaceAllString(c.receive(), ""); got != okJSON(restored) {
			t.Errorf("got %q", got)
		}
		slow := dial(t, s.addr)
		slow.send("POST /cluster/restore HTTP/1.1\r\nHost: h\r\nContent-Length: 1000\r\n\r\n")
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			// A trickle of bytes must not extend the deadline.
			for range tick.C {
				if _, err := io.WriteString(slow, "x"); err != nil {
					return
				}
			}
		}()
		got := slow.receive()
		if !strings.HasPrefix(got, "HTTP/1.1 400 ") ||
			!strings.Contains(got, `{"message":"INVALID_REQUEST","reason":"`) {
			t.Errorf("got %q", got)
		}
		_ = slow.Close()
		receive(t, stopped, "the writer")
	})
}

// The read and write deadlines must not cancel a restore that outlasts them.
func TestRestoreOutlastsDeadlines(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		f := newFakeBackups()
		f.lasts = ample + short
		s := startBackups(t, f, func(c *Config) { c.BodyTimeout, c.WriteTimeout = ample, ample })
		if got := exchange(t, s.addr, "POST /cluster/restore",
			chunked(strings.Repeat("x", 3*chunkBytes))); got != okJSON(restored) {
			t.Errorf("got %q", got)
		}
	})
}

// deadlines counts the read deadlines that are set.
type deadlines struct {
	http.ResponseWriter
	set int
}

func (d *deadlines) SetReadDeadline(time.Time) error {
	d.set++
	return nil
}

// eagerEOFReader returns io.EOF together with its last bytes.
type eagerEOFReader struct{ bytes.Reader }

func (r *eagerEOFReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	if r.Len() == 0 {
		err = io.EOF
	}
	return n, err
}

// Every chunk after the first sets a deadline. The end of the body does not, even if io.EOF arrives
// together with the last bytes, as it does with a Content-Length.
func TestBodyDeadlinePerChunk(t *testing.T) {
	text := bytes.Repeat([]byte("x"), 3*chunkBytes)
	for want, body := range map[int]io.Reader{3: bytes.NewReader(text), 2: &eagerEOFReader{*bytes.NewReader(text)}} {
		d := &deadlines{}
		c := &limitedBody{
			ReadCloser: io.NopCloser(body),
			server:     &Server{},
			w:          d,
			rule:       bodyRule{isLarge: true},
			chunkLeft:  bodyChunk,
		}
		buffer := make([]byte, chunkBytes)
		for before := range 3 {
			if n, _ := c.Read(buffer); n != chunkBytes || d.set != before {
				t.Fatalf("read %d, %d deadlines; want %d", n, d.set, before)
			}
		}
		for range 3 {
			if n, err := c.Read(buffer); n != 0 || !errors.Is(err, io.EOF) || d.set != want {
				t.Fatalf("at the end: read %d, %v, %d deadlines, want %d", n, err, d.set, want)
			}
		}
	}
}

// A preview accepts a body as large as a restore does, and does not restore it.
func TestRestorePreview(t *testing.T) {
	f := newFakeBackups()
	s := startBackups(t, f, func(c *Config) { c.MaxBodyBytes = 10 })
	got := exchange(t, s.addr, "POST /cluster/restore/preview?force=true", chunked(strings.Repeat("x", 1000)))
	want := `"dry_run":true,"removed":[{"topic":"1000","channel":"true"}]`
	if !strings.Contains(got, `"PREVIEWED"`) || !strings.Contains(got, want) || len(f.got) > 0 {
		t.Errorf("%d restores, response %s", len(f.got), got)
	}
}

// The streamed list takes its usual place in the response.
func TestRestorePreviewListsWhatIsMissing(t *testing.T) {
	f := newFakeBackups()
	f.created = []api.RegistryName{{Topic: "created"}, {Topic: "created", Channel: "c"}}
	s := startBackups(t, f, nil)
	got := exchange(t, s.addr, "POST /cluster/restore/preview", chunked("x"))
	want := `"dry_run":true,"created":[{"topic":"created","channel":""},{"topic":"created","channel":"c"}],` +
		`"removed":[{"topic":"1","channel":"false"}]}`
	if !strings.HasSuffix(got, want) {
		t.Errorf("response %s", got)
	}
}

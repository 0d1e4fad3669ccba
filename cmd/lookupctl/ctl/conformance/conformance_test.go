package conformance

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

var everything = Options{Write: true, Slow: true}

// failed returns the IDs of the checks that did not pass.
func (v Verdict) failed() (ids []string) {
	for _, c := range v.Checks {
		if c.Outcome == Fail || c.Outcome == Differs {
			ids = append(ids, c.ID)
		}
	}
	return ids
}

func TestGoodProgramPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, "")
		f.topics["real"] = map[*session]time.Time{}
		v, err := Run(t.Context(), f.target(), everything)
		if err != nil || len(v.failed()) > 0 || v.Passed != len(v.Checks) || v.Version != "1.3.0" ||
			v.NotRun+len(v.Left) > 0 {
			t.Errorf("%+v, %v", v, err)
		}
		if left := f.left(); !slices.Equal(left, []string{"real"}) {
			t.Errorf("it leaves %q", left)
		}
		if len(f.foreign) > 0 {
			t.Errorf("it changes %q", f.foreign)
		}
	})
}

func TestReadOnlyWithoutWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, "")
		v, err := Run(t.Context(), f.target(), Options{})
		if err != nil || v.Failed != 0 || v.Passed < 20 || v.Passed+v.NotRun != len(v.Checks) {
			t.Errorf("%+v, %v", v, err)
		}
		if left := f.left(); f.posts.Load() != 0 || len(left) != 0 {
			t.Errorf("%d changes were posted, and %q is left", f.posts.Load(), left)
		}
	})
}

func TestFaultsAreFound(t *testing.T) {
	for fault, want := range map[string]string{
		"any magic":                "magic-bad",
		"stays open":               "command-unknown",
		"no version":               "identify-missing",
		"long names":               "name-topic",
		"keeps nsqds":              "disconnect",
		"keeps ephemeral":          "ephemeral-topic",
		"keeps channels":           "topic-delete",
		"register ends tombstones": "tombstone-register",
		"no version header":        "http-version",
		"any method":               "http-method-get",
	} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := everything
				o.Only = []string{want, "ping-first"}
				v, err := Run(t.Context(), startFake(t, fault).target(), o)
				if err != nil || !slices.Equal(v.failed(), []string{want}) || v.Passed != 1 {
					t.Errorf("%+v, %v; want only %s to fail", v, err, want)
				}
			})
		})
	}
}

// nonsense returns a server that responds incorrectly to everything.
func nonsense(t *testing.T) Target {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			wg.Go(func() {
				_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, 4), "WHAT"...))
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			})
		}
	})
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusTeapot)
	}))
	t.Cleanup(func() {
		s.Close()
		_ = l.Close()
		wg.Wait()
	})
	return Target{
		TCP:      l.Addr().String(),
		HTTP:     s.URL,
		Client:   s.Client(),
		Timeout:  time.Second,
		patience: time.Millisecond,
		lifetime: time.Millisecond,
	}
}

func TestEveryCheckCanFail(t *testing.T) {
	v, err := Run(t.Context(), nonsense(t), everything)
	if err != nil || v.Passed+v.NotRun != 0 || v.Failed+v.Differs != len(v.Checks) || len(v.Left) == 0 {
		t.Errorf("%v: %d passed", err, v.Passed)
	}
	for _, c := range v.Checks {
		if c.At == "" || c.Want == "" || c.Seen == "" || c.Want == c.Seen {
			t.Errorf("the result of %s does not describe the mismatch: %+v", c.ID, c)
		}
		if (c.Outcome == Differs) != (c.Difference != "") {
			t.Errorf("%s is %s, its known difference %q", c.ID, c.Outcome, c.Difference)
		}
	}
}

func TestChecksAreWellFormed(t *testing.T) {
	checks, err := List(Options{})
	if err != nil || len(checks) < 60 {
		t.Fatalf("%d checks, %v", len(checks), err)
	}
	source := regexp.MustCompile(`^(nsqlookupd|internal)/[\w/]+\.go \w+$`)
	seen := map[string]bool{}
	for _, c := range checks {
		if seen[c.ID] || !source.MatchString(c.Source) || !strings.HasSuffix(c.Expected, ".") {
			t.Errorf("%+v", c)
		}
		seen[c.ID] = true
	}
	if _, err := List(Options{Only: []string{"ping-first", "none"}}); !errors.Is(err, ErrUnknown) {
		t.Errorf("an unknown name: %v", err)
	}
}

// An interrupted run deletes its topics too.
func TestInterruptedRunCleansUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, "")
		f.lifetime = time.Hour
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		o := everything
		o.Only = []string{"tombstone-lifetime"}
		if v, err := Run(ctx, f.target(), o); !errors.Is(err, context.DeadlineExceeded) ||
			len(v.Left)+len(f.left()) > 0 {
			t.Errorf("%+v, %v; it leaves %q", v, err, f.left())
		}
	})
}

func TestNoResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, "")
		none := f.target()
		none.TCP = "127.0.0.1:1"
		if v, err := Run(t.Context(), none, everything); err == nil || !strings.Contains(err.Error(), "TCP port") ||
			len(v.Checks) > 0 {
			t.Errorf("no TCP: %v", err)
		}
		none.HTTP = "http://127.0.0.1:1"
		if _, err := Run(t.Context(), none, everything); err == nil || !strings.Contains(err.Error(), "over HTTP") {
			t.Errorf("no HTTP: %v", err)
		}
	})
}

// dialListener connects a fake nsqd to a listener on an in-memory network.
func dialListener(t *testing.T) (*conn, net.Listener) {
	t.Helper()
	h := simnet.New(1).Add("machine", "10.0.0.1").Host()
	l, err := h.Listen("tcp", ":4160")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	c, err := Target{Host: h, TCP: "10.0.0.1:4160", Timeout: time.Minute}.dial(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return c, l
}

func TestHangUpDoesNotWaitForTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := dialListener(t)
		defer time.AfterFunc(time.Hour, func() { _ = l.Close() }).Stop()
		began := time.Now()
		if c.hangUp(); time.Since(began) > time.Second {
			t.Errorf("hanging up took %s", time.Since(began))
		}
	})
}

// A server takes a reset for a failure, and would keep the fake nsqd listed.
func TestHangUpIsCleanDespiteAnUnreadResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := dialListener(t)
		server, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = server.Close() }()
		_, _ = io.WriteString(server, "OK")
		time.Sleep(time.Second)
		c.hangUp()
		time.Sleep(time.Second)
		if _, reset := server.(host.SendQueuer).SendQueue(); reset {
			t.Error("the connection was reset")
		}
	})
}

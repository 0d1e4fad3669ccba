package ctl

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

func TestInterruption(t *testing.T) {
	for args, want := range map[string]string{
		"topics": "lookupctl: interrupted\n",
		"transfer": "lookupctl: interrupted; the change may still be applied; check with 'lookupctl status' before " +
			"retrying\n",
	} {
		a := serve(t, routes{"GET /topics": hang, "POST /cluster/transfer": hang})
		ctx, cancel := context.WithCancel(t.Context())
		r := &run{ctx: ctx}
		done := make(chan struct{})
		go func() {
			defer close(done)
			r.do(t, "--addr", a.URL, "--addr", a.URL+"/x", args)
		}()
		eventually.True(t, patience, "the request", func() error {
			if len(a.asked("GET"))+len(a.asked("POST")) == 0 {
				return errors.New("not yet")
			}
			return nil
		})
		cancel()
		<-done
		r.want(t, 1, "", want)
		if n := len(a.asked("GET")) + len(a.asked("POST")); n != 1 {
			t.Errorf("%d requests", n)
		}
	}
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left") }

func TestOutputThatCannotBeWritten(t *testing.T) {
	a := replicaOf(t, "n1:4151", "")
	a.set("GET /cluster/fingerprint", printed("f"))
	a.set("GET /cluster/status",
		ok(`{"name":"r1","id":"1","registry":{"index":7},"members":[{"id":"1","role":"leader","alive":true}]}`))
	for _, command := range []string{"verify", "topic undelete t", "snapshot restore " + snapshotFile(t)} {
		r := &run{}
		code := Run(t.Context(), strings.Fields("--addr "+a.URL+" "+command), nil, nil, fullDisk{}, &r.stderr)
		if code != exitFailed || !strings.Contains(r.stderr.String(), "no space left") {
			t.Errorf("%s: exit code %d: %s", command, code, &r.stderr)
		}
	}
	offline := []string{"snapshot", "inspect", snapshotFile(t)}
	if code := Run(t.Context(), offline, nil, nil, closedPipe{}, io.Discard); code != exitClosedPipe {
		t.Errorf("into a closed pipe: exit code %d", code)
	}
}

func TestLastEnvironmentValueWins(t *testing.T) {
	p := &program{env: []string{"A=1", "AB=3", "A=2"}}
	if got := p.getenv("A"); got != "2" {
		t.Error(got)
	}
}

// Slow commands default to a two-minute timeout unless --timeout is given.
func TestLongTimeout(t *testing.T) {
	for want, args := range map[time.Duration][]string{2 * time.Minute: nil, time.Second: {"--timeout", "1s"}} {
		p := newProgram(nil, nil, nil, nil)
		root := p.root()
		if err := errors.Join(root.ParseFlags(args), p.checkFlags(root)); err != nil || p.flags.longTimeout != want {
			t.Errorf("%q: %s, %v", args, p.flags.longTimeout, err)
		}
	}
}

// RunOn resolves names and connects through the given host only.
func TestRunOnASimulatedNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		laptop := network.Add("laptop", "10.0.0.9")
		down := network.Add("lookup1", "10.0.0.1")
		down.PowerOff()
		l, err := network.Add("lookup2", "10.0.0.2").Host().Listen("tcp", ":4161")
		if err != nil {
			t.Fatal(err)
		}
		server := &httptest.Server{Listener: l, Config: &http.Server{Handler: ok(`{"topics":["orders"]}`)}}
		server.Start()
		defer server.Close()

		start := time.Now()
		r := &run{}
		args := []string{"--addr", "lookup1,lookup2", "topics"}
		r.code = RunOn(t.Context(), laptop.Host(), args, nil, nil, &r.stdout, &r.stderr)
		r.want(t, exitDone, "orders\n", "")
		if took := time.Since(start); took > time.Second/2 {
			t.Errorf("failing over from a silent machine took %s", took)
		}
	})
}

package ctl

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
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
		if took := time.Since(start); took.Round(time.Second) != client.MaxDial {
			t.Errorf("failing over from a silent machine took %s, want %s", took, client.MaxDial)
		}
	})
}

package ctl

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
)

func TestInterruption(t *testing.T) {
	for args, want := range map[string]string{
		"topics":   "lookupctl: interrupted\n",
		"transfer": "lookupctl: interrupted; the change may still be applied; check with 'lookupctl status' before retrying\n",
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

func TestLastOfTheEnvironmentCounts(t *testing.T) {
	p := &program{env: []string{"A=1", "AB=3", "A=2"}}
	if got := p.getenv("A"); got != "2" {
		t.Error(got)
	}
}

// The default is two minutes.
func TestPatienceOfLongVerbs(t *testing.T) {
	for want, args := range map[time.Duration][]string{2 * time.Minute: nil, time.Second: {"--timeout", "1s"}} {
		p := newProgram(nil, nil, nil, nil)
		root := p.root()
		if err := errors.Join(root.ParseFlags(args), p.checkFlags(root)); err != nil || p.flags.longTimeout != want {
			t.Errorf("%q: %s, %v", args, p.flags.longTimeout, err)
		}
	}
}

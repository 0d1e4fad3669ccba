package parity

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

const balancerExamples = "../../examples/balancers/"

// TestOneName follows the recipe for nsqds behind a load balancer, with its settings and its HAProxy
// configuration. Topics that nsqds create during a rolling restart must lose no message.
func TestOneName(t *testing.T) {
	f := harness.NewFleet(t, 3)
	ctx := t.Context()
	_, err := exec.LookPath("haproxy")
	harness.Needs(t, err)
	balancer, err := f.Lab.Add("balancer")
	must(t, err)
	addresses := []string{"lookup.example.com", balancer.IP}
	for i, r := range f.Replicas {
		addresses = append(addresses, fmt.Sprint("10.0.0.", i+1), r.IP)
	}
	inLab := strings.NewReplacer(addresses...).Replace

	settings := harness.ReadFile(t, balancerExamples+"raftlookupd.env")
	start := func(r *fleet.Replica) error {
		var flags []string
		for line := range strings.SplitSeq(settings, "\n") {
			if line == "" || line[0] == '#' {
				continue
			}
			name, value, _ := strings.Cut(strings.TrimPrefix(line, "RAFTLOOKUPD_"), "=")
			if value == "10.0.0.1" {
				value = r.IP
			}
			flags = append(flags, "-"+strings.ToLower(strings.ReplaceAll(name, "_", "-"))+"="+inLab(value))
		}
		return r.StartAs(f.Programs().Raftlookupd, flags...)
	}
	for _, r := range f.Replicas {
		must(t, start(r))
	}
	awaitFormed(t, f)
	config := filepath.Join(balancer.Dir, "haproxy.cfg")
	must(t, os.WriteFile(config, []byte(inLab(harness.ReadFile(t, balancerExamples+"haproxy.cfg"))), 0o600))
	_, err = balancer.Start("haproxy", "haproxy", "-db", "-f", config)
	must(t, err)

	topics := []string{events}
	for _, r := range f.Replicas {
		topics = append(topics, "stopped-"+r.Name(), "starting-"+r.Name())
	}
	s := newSite("ours", f, f.Replicas, topics)
	s.hosts = []string{balancer.IP}
	// The balancer gives each replica one of the nsqds.
	must(t, s.populate(ctx, len(f.Replicas)))
	for i := range s.nsqds {
		must(t, s.startNsqd(ctx, i))
	}
	must(t, s.publish(ctx, events))

	for i, r := range f.Replicas {
		must(t, await(ctx, stepTimeout, func() error {
			_, err := r.Lookupctl(ctx, "can-restart", r.Name(), "--single")
			return err
		}))
		must(t, errors.Join(s.stopLookupd(ctx, i), s.publish(ctx, "stopped-"+r.Name())))
		must(t, errors.Join(start(r), s.publish(ctx, "starting-"+r.Name())))
		must(t, s.awaitLookupd(ctx, i))
	}
	must(t, s.awaitDelivery(ctx, stepTimeout))
	must(t, s.awaitRegistrations(ctx))
	must(t, s.awaitNoFindings(ctx))
	for _, command := range []string{"doctor", "verify"} {
		if out, err := f.Replicas[0].Lookupctl(ctx, command); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
}

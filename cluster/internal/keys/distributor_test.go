package keys

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// pair is cluster "c", whose only other server is r2. The function responds for every replica.
type pair func(given Keys) (has Keys, err error)

func (pair) ClusterID() string                                            { return "c" }
func (pair) OtherServers() []string                                       { return []string{"r2"} }
func (pair) NameOf(id string) string                                      { return id }
func (p pair) GiveKeys(_ context.Context, _ string, k Keys) (Keys, error) { return p(k) }

func confirm(k Keys) (Keys, error) { return k, nil }

func distributor(k Keys, tls certs.Use, p pair) *Distributor {
	s := new(Store)
	s.current.Store(&k)
	return NewDistributor(s, p, p, tls, slog.New(slog.DiscardHandler))
}

func TestRound(t *testing.T) {
	first := First("c")
	settled, _ := first.Next()
	encrypted := settled
	encrypted.Gossip = Ring{}.With(New())
	newer := settled.Rotated()
	newer.Step = 9
	ahead := func(Keys) (Keys, error) { return newer, nil }
	const tls = certs.RequiresTLS
	for name, c := range map[string]struct {
		keys     Keys
		tls      certs.Use
		r2       pair
		deposed  bool
		step     uint64
		required bool
		gossip   int
	}{
		"confirmed":            {keys: first, r2: confirm, step: 2, required: true},
		"unconfirmed":          {keys: first, r2: func(Keys) (Keys, error) { return newer, os.ErrClosed }, step: 1},
		"no longer the leader": {keys: first, r2: confirm, deposed: true, step: 1},
		"r2 is ahead":          {keys: first, r2: ahead, step: 9, required: true},
		"from another cluster": {keys: Keys{Cluster: "other", Step: 7}, step: 1},
		"TLS, first step":      {keys: first, tls: tls, r2: confirm, step: 2, required: true},
		"TLS is required":      {keys: settled, tls: tls, r2: confirm, step: 3, required: true, gossip: 1},
		"TLS is preferred":     {keys: settled, tls: certs.PrefersTLS, r2: confirm, step: 2, required: true},
		"already encrypted":    {keys: encrypted, tls: tls, r2: confirm, step: 2, required: true, gossip: 1},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		if c.deposed {
			cancel()
		}
		d := distributor(c.keys, c.tls, c.r2)
		_, err := d.round(ctx, new(logging.Repeats))
		if k := d.store.Get("c"); err != nil || k.Step != c.step || k.Required != c.required ||
			len(k.Gossip.Keys) != c.gossip {
			t.Errorf("%s: %+v, %v", name, k, err)
		}
		cancel()
	}
}

// An operator's change is not overwritten by a step that was computed before it.
func TestRoundKeepsAConcurrentChange(t *testing.T) {
	var d *Distributor
	d = distributor(First("c"), certs.NoTLS, func(k Keys) (Keys, error) {
		_, err := d.Change("rotate", "")
		return k, err
	})
	if _, err := d.round(t.Context(), new(logging.Repeats)); err != nil || !d.store.Get("c").Rotating() {
		t.Errorf("%+v, %v", d.store.Get("c"), err)
	}
}

// A replica that joins with newer keys gets the cluster's, with a higher step.
func TestAdmit(t *testing.T) {
	first := First("c")
	for theirs, want := range map[uint64]uint64{1: 1, 2: 3, 1 + maxLostSteps: 2 + maxLostSteps, 2 + maxLostSteps: 1} {
		d := distributor(first, certs.NoTLS, func(k Keys) (Keys, error) {
			if k.Step >= theirs {
				return k, nil
			}
			return Keys{Cluster: "c", Step: theirs}, nil
		})
		done, err := d.Admit(t.Context(), "r3")
		done()
		if k := d.store.Get("c"); k.Step != want || !k.Members.equal(first.Members) || (err != nil) != (want < theirs) {
			t.Errorf("step %d: %+v, %v", theirs, k, err)
		}
	}
}

// Distribute takes steps without delay, but pauses if a replica or the disk fails. Virtual time
// cannot pass in a loop that never pauses, so such a loop makes too many attempts.
func TestDistributePauses(t *testing.T) {
	data, err := storage.OpenDataPath(t.TempDir(), "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	if err := os.MkdirAll(data.Path(storage.KeysFile)+"/in the way", 0o700); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		data *storage.DataPath
		err  error
		step uint64
	}{"no fault": {step: 2}, "r2 fails": {err: errors.New("down"), step: 1}, "the disk fails": {data: data, step: 1}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), checkInterval/2)
			defer cancel()
			d := distributor(First("c"), certs.NoTLS, func(k Keys) (Keys, error) { return k, c.err })
			d.store.data, d.cluster = c.data, &limited{rounds: 20, stop: cancel}
			start := time.Now()
			d.Distribute(ctx)
			if k := d.store.Get("c"); k.Step != c.step || time.Since(start) == 0 {
				t.Errorf("%s: step %d after %v", name, k.Step, time.Since(start))
			}
		})
	}
}

// limited is a pair that calls stop after a number of rounds.
type limited struct {
	pair
	rounds int
	stop   func()
}

func (l *limited) ClusterID() string {
	if l.rounds--; l.rounds == 0 {
		l.stop()
	}
	return "c"
}

// Installing the first gossip key keeps the operator's, and no key is used before every server has it.
func TestChange(t *testing.T) {
	d := distributor(First("c"), certs.PrefersTLS, confirm)
	given := Ring{}.With(New())
	d.store.SetFile(given)
	ring, err := d.Change("install", "")
	k := d.store.Get("c")
	if err != nil || k.Step != 2 || len(k.Gossip.Keys) != 2 || k.Gossip.Primary() != given.Primary() ||
		ring.Replicas != 2 || len(ring.Waiting) != 1 {
		t.Fatalf("%+v, %+v, %v", k, ring, err)
	}
	added := k.Gossip.Keys[1].Fingerprint()
	if _, err := d.Change("use", added); err == nil {
		t.Error("a key that r2 lacks is in use")
	}
	d.confirmations.set("r2", k, nil)
	ring, err = d.Change("use", added)
	want := api.SharedKey{Purpose: api.KeyOfGossip, Fingerprint: added, InUse: true, Installed: 2, UsedBy: 1}
	if err != nil || len(ring.Keys) != 3 || ring.Keys[1] != want {
		t.Errorf("%+v, %v", ring, err)
	}
	_, _ = d.Change("rotate", "")
	k = d.store.Get("c")
	if _, err := d.Change("rotate", ""); err != nil || !k.Equal(d.store.Get("c")) {
		t.Errorf("a second rotation has begun during the first: %v", err)
	}
}

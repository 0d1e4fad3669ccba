package diagnosis

import (
	"errors"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
)

// TestMachines covers dead and hung replicas, wrong keys, and faults of disks and clocks.
func TestMachines(t *testing.T) {
	s := newScene(t)
	own := s.ownDisk(t, 2)
	harness.Needs(t, s.Replicas[2].MaySlowSyncs())
	s.form(t)
	s.inject(t, []fault{
		// With TLS, the replica would fetch the correct keys by itself.
		{"a replica has other keys", "problem other_keys r3", 0, func(s *scene) error {
			s.overlays.may = []string{"r3"}
			return s.changeKeys()
		}, nil},
		{"a replica is dead", "problem replica_down r3", 0, kill(3), nil},
		{"a replica hangs", "problem replica_down r3", 0, func(s *scene) error {
			s.hung = s.Replicas[2]
			return s.hung.Process.Pause()
		}, nil},
		{"two replicas are dead", "problem replica_down r2 r3", 0, func(s *scene) error {
			s.overlays.must = []string{"r1"}
			return kill(2, 3)(s)
		}, nil},
		{"a disk is full", "problem disk_full r2", 0, func(s *scene) error {
			s.overlays.must = []string{"r2"}
			free, err := own.Fill()
			s.end = free
			return errors.Join(err, s.change())
		}, (*scene).runEnd},
		{"a disk hangs", "problem slow_disk r3", 0, func(s *scene) error {
			s.overlays.may = []string{"r3"}
			faster := s.Replicas[2].SlowSyncs(1500 * time.Millisecond)
			s.end = func() error { faster(); return s.change() }
			return s.change()
		}, (*scene).runEnd},
		{"a clock is wrong", "warning wrong_clock r2", 1, setClock(2, time.Hour), setClock(2, 0)},
	})
}

// TestLinks covers replicas that cannot reach or authenticate each other, and DNS failures.
func TestLinks(t *testing.T) {
	s := newScene(t)
	names, err := s.UseNames()
	if err := errors.Join(err, s.Secure()); err != nil {
		t.Fatal(err)
	}
	s.form(t)
	s.inject(t, []fault{
		{"a certificate has expired", "problem certificate r3", 0, func(s *scene) error {
			s.overlays.may = []string{"r3"}
			return errors.Join(s.Security.Reissue(func(p *fleet.Credentials) { p.Expired = "r3" }), s.restart(3))
		}, func(s *scene) error { return s.Security.Reissue(func(p *fleet.Credentials) { p.Expired = "" }) }},
		{"a clock is outside the validity of the certificates", "problem wrong_clock r3", 0, func(s *scene) error {
			s.overlays.must = []string{"r3"}
			err := setClock(3, -20*365*24*time.Hour)(s)
			// Restart the peers, because only new connections are rejected.
			for _, r := range s.Replicas[:2] {
				_, stopped := r.Process.Stop(s.ctx)
				err = errors.Join(err, stopped, r.Start())
			}
			return err
		}, setClock(3, 0)},
		{"a link is cut", "problem cut_link r1 r2", 0, func(s *scene) (err error) {
			s.overlays.may = []string{"r1", "r2"}
			s.end, err = s.Lab.Cut(netlab.Between(s.Replicas[0].Node, s.Replicas[1].Node))
			return err
		}, (*scene).runEnd},
		{"DNS does not respond", "warning silent_name_servers r1 r2 r3", 1, func(*scene) error {
			names.SetFault(netlab.NamesSilent)
			return nil
		},
			func(*scene) error { names.SetFault(netlab.NamesRight); return nil }},
	})
}

// TestRegistry covers diverged registries, mixed versions, resource limits and misbehaving nsqds.
func TestRegistry(t *testing.T) {
	s := newScene(t)
	s.Replicas[2].Program = buildOlderVersion(t)
	s.form(t)
	n, err := s.AddNsqd(s.ctx, s.Replicas...)
	if err != nil {
		t.Fatal(err)
	}
	s.inject(t, []fault{
		{"an older version", "warning different_versions r3", 1, func(*scene) error {
			return nil
		}, func(s *scene) error {
			s.Replicas[2].Program = ""
			return s.restart(3)
		}},
		{"a registry differs", "problem registry_differs r3", 0, (*scene).changeLog, nil},
		{"a low open-file limit", "warning few_open_files r3", 1, func(s *scene) error {
			return s.limitFiles(3, 1024)
		}, nil},
		{"a topic that an nsqd still has is deleted", "warning deleted_topic", 1, func(s *scene) error {
			return s.Replicas[1].Post(s.ctx, "/topic/delete?topic="+n.Own())
		}, nil},
		{"an nsqd is gone", "warning nsqd_gone", 1, func(s *scene) error {
			n.Process.Kill()
			return s.awaitUnlisted(n.Own())
		}, func(*scene) error { return n.Start() }},
		{"an even number of voters", "warning number_of_voters", 1, (*scene).grow, (*scene).grow},
	})
}

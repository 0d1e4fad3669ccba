package stories

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
)

func (s *story) start(r *simulation.Replica, flags ...string) {
	if s.newAddresses {
		r.Move()
	}
	s.Must(r.Start(flags...))
}

func (s *story) stop(r *simulation.Replica) { s.Must(r.Stop()) }

func (s *story) copyData(r *simulation.Replica) { s.images[r] = r.CopyData() }

func (s *story) restoreData(r *simulation.Replica) { r.RestoreData(s.images[r]) }

// recoverFrom makes a stopped replica the only member of a new cluster. After a dry run it recovers twice, as an
// operator would if the first attempt had crashed.
func (s *story) recoverFrom(r *simulation.Replica) {
	for _, confirm := range []bool{false, true, true} {
		_, err := r.Recover(confirm)
		s.Must(err)
	}
}

func (s *story) nameLeader(alias string) error {
	leader, err := s.connected().Leader()
	if err != nil {
		return err
	}
	s.Logf("%s is %s", alias, leader)
	s.aliases[alias] = leader.Name()
	return nil
}

func (s *story) nameFollower(alias string) error {
	leader, err := s.connected().Leader()
	if err != nil {
		return err
	}
	followers := s.connected().Without(leader)
	if len(followers) == 0 {
		return errors.New("there is no follower")
	}
	s.Logf("%s is %s", alias, followers[0])
	s.aliases[alias] = followers[0].Name()
	return nil
}

func (s *story) postToLeader(target string) error {
	leader, err := s.connected().Leader()
	if err != nil {
		return err
	}
	return leader.Post(target)
}

// rotateLeader transfers leadership repeatedly. Each new leader must serve a linearizable read.
func (s *story) rotateLeader(times string) error {
	n, err := strconv.Atoi(times)
	s.Must(err)
	for range n {
		var old *simulation.Replica
		s.Await("leadership is transferred", func() (err error) {
			if old, err = s.connected().Leader(); err != nil {
				return err
			}
			return old.Post("/cluster/transfer")
		})
		s.Await("another replica leads", func() error {
			_, err := s.connected().Without(old).Leader()
			return err
		})
	}
	return nil
}

// leave makes a replica leave its cluster, and waits until it has restarted without its data.
func (s *story) leave(r *simulation.Replica) error {
	return s.leaveBy(r, func() error { return r.Post("/cluster/leave") })
}

// leaveAndDisconnect is like leave, but the client closes the connection as soon as it has sent the request.
func (s *story) leaveAndDisconnect(r *simulation.Replica) error {
	return s.leaveBy(r, func() error {
		c, err := s.Operator.Host().DialContext(s.Context(), "tcp", r.HTTPAddress())
		if err != nil {
			return err
		}
		_, err = io.WriteString(c, "POST /cluster/leave HTTP/1.1\r\nHost: "+r.Name()+"\r\nContent-Length: 0\r\n\r\n")
		return errors.Join(err, c.Close())
	})
}

func (s *story) leaveBy(r *simulation.Replica, request func() error) error {
	before, err := r.Status()
	if err != nil {
		return err
	}
	if err := request(); err != nil {
		return err
	}
	s.Await(r.Name()+" restarts with a new ID", func() error {
		after, err := r.Status()
		if err == nil && after.ID == before.ID {
			err = errors.New("it still has its old ID")
		}
		return err
	})
	return nil
}

// hasRole returns nil if the leader lists a replica with one of the given roles. If the replica is running, a member
// with its name but another ID does not count.
func (s *story) hasRole(name string, want ...api.Role) error {
	leader, err := s.connected().Leader()
	if err != nil {
		return err
	}
	status, err := leader.Status()
	if err != nil {
		return err
	}
	var own api.Status
	if r := s.replica(name); r.Running() {
		if own, err = r.Status(); err != nil {
			return err
		}
	}
	role := api.RoleNone
	if i := slices.IndexFunc(status.Members, func(m api.Member) bool {
		return m.Name == name && (own.ID == "" || m.ID == own.ID)
	}); i >= 0 {
		role = status.Members[i].Role
	}
	if !slices.Contains(want, role) {
		return fmt.Errorf("%s has the role %q", name, role)
	}
	return nil
}

func hasNoLeader(r *simulation.Replica) error {
	status, err := r.Status()
	if err == nil && status.Leader != "" {
		err = fmt.Errorf("its leader is %s", status.Leader)
	}
	return err
}

// isWaiting returns nil if a replica reports that it is not part of a cluster, for the given reason.
func isWaiting(r *simulation.Replica, reason string) error {
	status, err := r.Status()
	if err == nil && !strings.Contains(status.WaitingFor, reason) {
		err = fmt.Errorf("its reason for waiting is %q", status.WaitingFor)
	}
	return err
}

func hasExited(r *simulation.Replica, reason string) error {
	if r.Running() {
		return errors.New("it is still running")
	}
	if err := r.Err(); err == nil || !strings.Contains(err.Error(), reason) {
		return fmt.Errorf("its exit status is: %w", err)
	}
	return nil
}

package ctl

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/await"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

const (
	pollWait     = 5 * time.Second // timeout of one request while join or leave waits
	catchUpEvery = time.Second     // time between two lines about catching up
)

func (p *program) joinCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "join ADDRESS",
		Short: "Make a replica join a cluster, and wait until it votes",
		Long: `join makes the replica at --addr join a cluster. ADDRESS is the gossip address of any replica of
that cluster: host or host:port, with port 4163 by default. join prints its progress on stderr. It
returns when the replica votes, or when a replica that was started with -reader is ready.

A replica without data gives up the cluster that it may have formed by itself. A replica with data
of its own refuses to join, and join prints what to do.

If the cluster refuses the replica, join fails with the reason. If the time runs out, join fails as
well, but the replica keeps trying.`,
		Example: `  lookupctl --addr lookup4 join lookup1   # lookup4 joins the cluster of lookup1
  lookupctl --addr lookup4:4161 --timeout 10m join lookup1:4163`,
		RunE: p.online(p.join),
	}
}

// move tells the replica at --addr to join or leave a cluster, as verb says. It returns the
// replica's status before that, and its response.
func (p *program) move(
	ctx context.Context, verb string, query url.Values,
) (before *api.Status, answer adminAnswer, err error) {
	// With several addresses it would be whichever replica answers first.
	if n := len(p.client.addrs); n > 1 {
		return nil, answer, usagef("%s is about one replica, but %d are given: name it with --addr", verb, n)
	}
	if before, err = p.client.status(ctx); err != nil {
		return nil, answer, err
	}
	c := p.client.forReplicas(p.flags.longTimeout, p.client.serving())
	err = c.do(ctx, http.MethodPost, "/cluster/"+verb, query, &answer)
	return before, answer, err
}

// pollUntil asks the replica for its status until lacks returns "" for it, or an error. lacks
// returns what the replica still has to do. done names what it then has done.
func (p *program) pollUntil(
	ctx context.Context,
	done string,
	before *api.Status,
	lacks func(*api.Status) (string, error),
) (*api.Status, error) {
	timeout, late := p.flags.longTimeout, ""
	c := p.client.forReplicas(min(pollWait, timeout), p.client.serving())
	for {
		s, err := c.status(ctx)
		if err == nil {
			late, err = lacks(s)
			if late == "" || err != nil {
				return s, err
			}
		} else if ctx.Err() == nil { // the replica may be restarting
			late = err.Error()
		}
		if !await.Sleep(ctx, p.pollEvery) {
			return nil, fmt.Errorf("%s has not %s after %s: %s; it keeps trying; see 'lookupctl --addr %s status'",
				before.Name, done, timeout, late, p.client.serving())
		}
	}
}

func (p *program) join(ctx context.Context, args []string) error {
	ctx, cancel := context.WithTimeout(ctx, p.flags.longTimeout)
	defer cancel()
	before, answer, err := p.move(ctx, "join", params("address", args[0]))
	if err != nil {
		return err
	}
	j := &joinRun{
		program:  p,
		before:   before,
		already:  answer.Message == "MEMBER",
		said:     map[string]bool{},
		accepted: time.Now(),
	}
	if j.already {
		p.note("%s is a member already", before.Name)
	} else {
		p.note("contacted %s", args[0])
	}
	s, err := p.pollUntil(ctx, "joined", before, j.lacks)
	if err != nil {
		return err
	}
	document := Joined{
		Name:      s.Name,
		ID:        s.ID,
		Role:      string(s.Role),
		ClusterID: s.ClusterID,
		Leader:    s.Leader,
		Already:   j.already,
	}
	return p.show(document, func(pg *page) {
		does := map[api.Role]string{api.RoleLeader: "leads", api.RoleVoter: "votes", api.RoleReader: "is a reader"}[s.Role]
		pg.line("%s %s, in cluster %s of %s",
			s.Name, does, orDash(s.ClusterID), findings.Count(s.Voting.Voters, "voter"))
	})
}

// joinRun is one run of join.
type joinRun struct {
	*program
	before  *api.Status // status before it was told to join
	already bool        // it was in that cluster before, perhaps without a vote

	said       map[string]bool // lines that were printed on stderr
	progressAt time.Time       // time of the last line about catching up
	accepted   time.Time       // time when the cluster did not refuse it
}

// reasonRefused is the reason, in /cluster/status, for which a replica is not ready while its cluster refuses
// it.
const reasonRefused = "is refused by the cluster that it is to join"

// done reports whether the replica has joined. A replica that led a cluster of its own leads it until it leaves
// it, so its role alone does not say so.
func (j *joinRun) done(s *api.Status) bool {
	if !j.already && j.before.Role != api.RoleNone && s.ID == j.before.ID && s.ClusterID == j.before.ClusterID {
		return false
	}
	return s.Role == api.RoleVoter || s.Role == api.RoleLeader || s.Role == api.RoleReader && s.Reader && s.Ready
}

// lacks returns what the replica still has to do until it has joined, and prints the progress. It returns an error when
// the cluster has refused the replica for so long that waiting does not help.
func (j *joinRun) lacks(s *api.Status) (string, error) {
	if s.Reason != reasonRefused {
		j.accepted = time.Now()
	}
	newest := s.CommitIndex
	for _, m := range s.Members {
		newest = max(newest, m.AppliedIndex)
	}
	far := fmt.Sprintf("%d of %d", s.AppliedIndex, newest)
	switch {
	case j.done(s):
		return "", nil
	case time.Since(j.accepted) >= j.refusedFor:
		return "", fmt.Errorf("%s cannot join: %s", s.Name, s.WaitingFor)
	case s.Role != api.RoleJoining && s.Role != api.RoleReader:
		why := cmp.Or(s.WaitingFor, "the cluster has not added it yet")
		j.noteOnce("waiting: " + why)
		return why, nil
	}
	j.noteOnce("added as non-voter")
	if (s.Ready || s.Reason == api.AwaitsPromotion) && s.AppliedIndex >= newest {
		j.noteOnce("caught up: " + far)
		return "it has caught up, but has no vote yet", nil
	}
	if now := j.clock(); now.Sub(j.progressAt) >= catchUpEvery {
		j.progressAt = now
		j.noteOnce("catching up: " + far)
	}
	return "it is catching up: " + far, nil
}

// noteOnce prints a line on stderr, unless it was printed before.
func (j *joinRun) noteOnce(line string) {
	if !j.said[line] {
		j.said[line] = true
		j.note("%s", line)
	}
}

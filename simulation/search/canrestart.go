package search

import (
	"maps"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/doctor"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// canRestartInterval is how often one node's status is put to can-restart.
const canRestartInterval = 3 * time.Second

// sampleCanRestart asks the nodes in turn for their status, and checks what can-restart makes of it. It
// does not block.
func (g *group) sampleCanRestart() {
	elapsed, nodes := g.Elapsed(), g.nodesWhere(func(n *node) bool { return n.isOpen && !n.paused })
	if len(nodes) == 0 || elapsed%canRestartInterval >= monitorInterval {
		return
	}
	n := nodes[int(elapsed/canRestartInterval)%len(nodes)]
	g.spawn(func() {
		status, err := n.status()
		if err != nil {
			return
		}
		for _, m := range status.Members {
			restart, err := doctor.CanRestart(&status, nil, m.Name, false)
			if err == nil && restart.Can && m.Role != api.RoleNone && len(status.Findings) > 0 {
				contradicted := contradictedFindings(status, m)
				g.verify(checkCanRestart, len(contradicted) == 0,
					"by the status of %s, %s is safe to stop, although %q", n, m.Name, contradicted)
			}
		}
	})
}

// contradictedFindings returns the findings by which a member is not safe to stop. It has its own reading
// of each kind, so that it does not share a mistake with the table in package findings.
func contradictedFindings(status api.Status, stopped api.Member) (contradicted []string) {
	var faults []string
	remaining := make(map[string]bool)
	for _, m := range status.Members {
		if m.Role.Votes() && m.Name != stopped.Name {
			remaining[m.Name] = true
		}
	}
	for _, f := range status.Findings {
		if f.Kind == diag.NoLeader ||
			(f.Kind == diag.RestartBlocked && slices.Contains(f.Where, stopped.Name)) {
			contradicted = append(contradicted, f.What)
		}
		if rulesOutVoter(f) {
			faults = append(faults, f.What)
			maps.DeleteFunc(remaining, func(name string, _ bool) bool { return slices.Contains(f.Where, name) })
		}
	}
	if stopped.Role.Votes() && len(remaining) < status.Voting.Needed {
		contradicted = append(contradicted, faults...)
	}
	return contradicted
}

// rulesOutVoter reports whether a finding tells the operator not to rely on the replicas that it names.
func rulesOutVoter(f api.Finding) bool {
	switch f.Kind {
	case diag.Down, diag.NotReady, diag.Behind, diag.Stuck, diag.Overlay, diag.Restarting,
		diag.DiskFull, diag.DiskFailed, diag.KeyMismatch, diag.SplitBrain:
		return true
	case diag.SlowDisk, diag.ReplicationStalled, diag.ClockSkew:
		return f.Severity == api.Problem
	case diag.Certificate:
		return f.Severity == api.Problem && f.Cause != api.CauseClientExpiry
	}
	return false
}

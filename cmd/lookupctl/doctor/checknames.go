package doctor

import (
	"cmp"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// These are the steps of Cluster.Examine. When lookupctl itself produces a finding, the step
// becomes the finding's kind, so these strings are part of the JSON output.
const (
	stepReplicas = "the cluster, as its replicas see it"
	stepReach    = "how this machine reaches them"
	stepNames    = "names on this machine"
)

// ownChecks holds the check of each kind of finding that only lookupctl produces.
var ownChecks = map[string]string{
	stepReach:         diag.CheckHTTP,
	stepNames:         diag.CheckNames,
	kindStranded:      diag.CheckNsqds,
	kindSingleReplica: diag.CheckNsqds,
}

// classify sets the Check field of each finding about a running cluster, and lists those checks.
func (r *Report) classify() {
	for i, f := range r.Findings {
		r.Findings[i].Check = cmp.Or(ownChecks[f.Kind], diag.CheckOf(f))
	}
	r.Checks = append(r.Checks,
		diag.CheckMembers, diag.CheckVoters, diag.CheckVersions, diag.CheckAddresses,
		diag.CheckCertificates, diag.CheckRegistry, diag.CheckHTTP, diag.CheckNsqds,
		diag.CheckNames)
}

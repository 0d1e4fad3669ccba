package doctor

import (
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// These are the steps of Cluster.Examine. When lookupctl itself produces a finding, the step
// becomes the finding's kind, so these strings are part of the JSON output.
const (
	stepReplicas = "the cluster, as its replicas see it"
	stepReach    = "how this machine reaches them"
	stepNames    = "names on this machine"
)

// These are the values of Finding.Check for a running cluster. Scripts select findings by these
// values.
const (
	checkMembers      = "members"
	checkVoters       = "voters"
	checkVersions     = "versions"
	checkAddresses    = "advertised addresses"
	checkCertificates = "certificates between replicas"
	checkRegistry     = "registry"
	checkHTTP         = "HTTP, clocks and certificates"
	checkNsqds        = "nsqds"
	checkNames        = "names"
)

// classify sets the Check field of each finding about a running cluster, and lists those checks.
func (r *Report) classify() {
	for i := range r.Findings {
		r.Findings[i].Check = checkOf(r.Findings[i])
	}
	r.Checks = slices.Concat(r.Checks, []string{
		checkMembers, checkVoters, checkVersions, checkAddresses, checkCertificates, checkRegistry, checkHTTP,
		checkNsqds, checkNames,
	})
}

// checkOf derives a finding's check from its kind.
func checkOf(f Finding) string {
	switch f.Kind {
	case findings.Voters:
		return checkVoters
	case findings.Versions:
		return checkVersions
	case findings.Address:
		return checkAddresses
	case findings.Certificate:
		// Client and cluster certificates share one kind of finding, so only the text tells the two
		// certificates apart.
		if strings.Contains(f.What, findings.ForClients) && !strings.Contains(f.What, findings.ForReplicas) {
			return checkHTTP
		}
		return checkCertificates
	case findings.Diverged, findings.NsqdChannels, findings.TopicIdle, findings.TopicDeleted, findings.ChannelUnheld,
		findings.CopyFailed:
		return checkRegistry
	case findings.ClockSkew, findings.TLSHandshakes, stepReach:
		return checkHTTP
	case findings.NsqdAddress, findings.NsqdGone, findings.NotEnrolled, kindOverlayOff, kindOverlayUnsafe,
		kindSingleReplica:
		return checkNsqds
	case findings.DNSFailure, stepNames:
		return checkNames
	}
	return checkMembers
}

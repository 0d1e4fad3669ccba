package diag

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// kind states how one kind of finding is treated. The rows of the table are unkeyed, so that a row
// does not compile unless it fills in every column.
type kind struct {
	name     string
	severity api.Severity
	audience audience
	// check is the value of api.Finding.Check in the output of lookupctl doctor.
	check  string
	effect effect
	noise  noise
}

// kinds lists every kind of finding, in the order of the manual.
var kinds = []kind{
	{Down, varies, everyone, CheckMembers, unfit, logsErrors},
	{Missing, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{NotReady, api.Problem, everyone, CheckMembers, unfit, logsErrors},
	{NoLeader, api.Problem, everyone, CheckMembers, noEffect, logsErrors},
	{NoCluster, varies, everyone, CheckMembers, noEffect, logsErrors},
	{Partition, api.Problem, everyone, CheckMembers, noEffect, logsErrors},
	{ClockSkew, varies, everyone, CheckHTTP, unfit, logsErrorsIfProblem},
	{Certificate, varies, everyone, CheckCertificates, lockedOut, logsErrorsIfProblem},
	{KeyMismatch, api.Problem, everyone, CheckMembers, unfit, logsErrors},
	{DiskFull, api.Problem, everyone, CheckMembers, unfit, logsErrors},
	{DiskFailed, api.Problem, everyone, CheckMembers, unfit, logsErrors},
	{CorruptEntry, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{SlowDisk, varies, everyone, CheckMembers, unfit, logsErrorsIfProblem},
	{Diverged, api.Problem, everyone, CheckRegistry, noEffect, logsErrors},
	{Behind, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{FewFiles, varies, everyone, CheckMembers, noEffect, logsErrorsIfProblem},
	{DNSFailure, api.Warning, everyone, CheckNames, noEffect, quiet},
	{Stuck, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{Overlay, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{Voters, varies, everyone, CheckVoters, noEffect, quiet},
	{Versions, api.Warning, everyone, CheckVersions, noEffect, quiet},
	{AuthDiffers, api.Warning, topicReaders, CheckHTTP, noEffect, quiet},
	{AuthExpiring, varies, topicReaders, CheckHTTP, noEffect, quiet},
	{Address, api.Problem, everyone, CheckAddresses, noEffect, quiet},
	{ShortTimeout, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{TempDataPath, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{ClosedPorts, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{NoJoin, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{NsqdGone, varies, topicReaders, CheckNsqds, noEffect, quiet},
	{NsqdAddress, varies, topicReaders, CheckNsqds, noEffect, quiet},
	{NsqdChannels, api.Problem, everyone, CheckRegistry, noEffect, quiet},
	{NotEnrolled, api.Warning, everyone, CheckNsqds, noEffect, quiet},
	{TopicIdle, api.Note, topicReaders, CheckRegistry, noEffect, quiet},
	{TopicDeleted, varies, topicReaders, CheckRegistry, noEffect, quiet},
	{ChannelDeleted, api.Warning, topicReaders, CheckRegistry, noEffect, quiet},
	{ChannelUnheld, varies, topicReaders, CheckRegistry, noEffect, quiet},
	{ChannelMissing, varies, topicReaders, CheckRegistry, noEffect, quiet},
	{Suspended, varies, topicReaders, CheckRegistry, noEffect, quiet},
	{TopicWaiting, api.Warning, topicReaders, CheckRegistry, noEffect, quiet},
	{TopicPaused, api.Problem, topicReaders, CheckRegistry, noEffect, quiet},
	{ManyChannels, api.Note, topicReaders, CheckRegistry, noEffect, quiet},
	{SplitBrain, api.Problem, everyone, CheckMembers, unfit, logsErrors},
	{Restarting, api.Problem, everyone, CheckMembers, unfit, logsErrors},
	{TLSHandshakes, api.Warning, topicReaders, CheckHTTP, noEffect, quiet},
	{ReplicationStalled, varies, everyone, CheckMembers, unfit, logsErrors},
	{CopyFailed, api.Problem, everyone, CheckRegistry, noEffect, logsErrors},
	{RestartBlocked, api.Problem, topicReaders, CheckMembers, staysDown, quiet},
	{StaleMount, api.Warning, topicReaders, CheckMembers, noEffect, quiet},
	{FileRejected, api.Problem, topicReaders, CheckMembers, noEffect, quiet},
	{RepeatedErrors, varies, topicReaders, CheckMembers, noEffect, quiet},
	{MemoryLimit, varies, everyone, CheckMembers, noEffect, quiet},
	{RegistrationLimit, api.Warning, everyone, CheckRegistry, noEffect, quiet},
	{BackupOverdue, api.Warning, everyone, CheckMembers, noEffect, quiet},
	{Unauthorized, api.Warning, topicReaders, CheckHTTP, noEffect, quiet},
	{OverlayUnsafe, api.Warning, topicReaders, CheckNsqds, noEffect, quiet},
	{DrainUnclear, varies, topicReaders, CheckNsqds, noEffect, quiet},
	{AllNsqdsDrained, api.Warning, topicReaders, CheckNsqds, noEffect, quiet},
}

var (
	// clientCertificate applies to a Certificate finding that does not concern the cluster port.
	clientCertificate = kind{Certificate, varies, everyone, CheckHTTP, noEffect, logsErrorsIfProblem}
	// distrust applies to a Certificate finding about replicas that reject each other. A restart may be its cure.
	distrust = kind{Certificate, varies, everyone, CheckCertificates, unfit, logsErrorsIfProblem}
	// laterKind applies to a finding from a later release.
	laterKind = kind{"", varies, topicReaders, CheckMembers, noEffect, quiet}
)

// varies is the severity of a kind whose check grades each finding.
const varies api.Severity = ""

// audience determines whether a client that is restricted to certain topics may see a finding.
type audience int

const (
	// everyone is the audience of a finding that names only replicas.
	everyone audience = iota
	// topicReaders is the audience of a finding that may name topics, nsqds, clients or files. A
	// restricted client sees it only if it is about topics, and the client may read them all.
	topicReaders
)

// These are the checks of lookupctl doctor for a running cluster. Scripts select findings by these
// values.
const (
	CheckMembers      = "members"
	CheckVoters       = "voters"
	CheckVersions     = "versions"
	CheckAddresses    = "advertised addresses"
	CheckCertificates = "certificates between replicas"
	CheckRegistry     = "registry"
	CheckHTTP         = "HTTP, clocks and certificates"
	CheckNsqds        = "nsqds"
	CheckNames        = "names"
)

// effect is what a Problem adds to the health.Facts of the replicas that it names. A fault whose cure is
// a rolling restart must have no effect, or it would forbid its own cure.
type effect int

const (
	noEffect effect = 0
	// unfit means that the replica must not be counted on for a quorum.
	unfit effect = 1
	// staysDown means that the replica would not rejoin its cluster after a restart.
	staysDown effect = 2
	lockedOut        = unfit | staysDown
)

// noise states whether replicas log errors as a consequence of a finding. See findings.ErrorLog.
type noise int

const (
	quiet noise = iota
	logsErrorsIfProblem
	logsErrors
)

// kindOf returns the row that applies to a finding.
func kindOf(f api.Finding) kind {
	if f.Kind == Certificate {
		switch f.Cause {
		case api.CauseClientExpiry:
			return clientCertificate
		case api.CauseDistrust:
			return distrust
		}
	}
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == f.Kind }); i >= 0 {
		return kinds[i]
	}
	return laterKind
}

// Kinds returns every kind of finding, in the order in which the manual lists them.
func Kinds() (names []string) {
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return names
}

// DefaultSeverity returns the severity of a finding's kind, or "" if each finding is graded by its check.
func DefaultSeverity(f api.Finding) api.Severity { return kindOf(f).severity }

// MakesUnfit reports whether the replicas that a Problem names must not be counted on for a quorum.
func MakesUnfit(f api.Finding) bool { return kindOf(f).effect&unfit != 0 }

// PreventsRejoin reports whether the replicas that a Problem names would stay out after a restart.
func PreventsRejoin(f api.Finding) bool { return kindOf(f).effect&staysDown != 0 }

// CheckOf returns the check under which lookupctl doctor lists a finding of the cluster.
func CheckOf(f api.Finding) string { return kindOf(f).check }

// IsVisible reports whether a client that is restricted to certain topics may see a finding.
func IsVisible(f api.Finding, mayRead func(topic string) bool) bool {
	if len(f.Topics) == 0 {
		return kindOf(f).audience == everyone
	}
	return !slices.ContainsFunc(f.Topics, func(topic string) bool { return !mayRead(topic) })
}

// CausesErrors reports whether replicas log errors as a consequence of a finding.
func CausesErrors(f api.Finding) bool {
	noise := kindOf(f).noise
	return (noise == logsErrors && f.Severity != api.Note) || (noise != quiet && f.Severity == api.Problem)
}

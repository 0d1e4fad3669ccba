package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// The kinds of findings.
const (
	Down          = "replica_down"
	NotReady      = "not_ready"
	NoLeader      = "no_leader"
	NoCluster     = "no_cluster"
	Partition     = "cut_link"
	ClockSkew     = "wrong_clock"
	Certificate   = "certificate"
	KeyMismatch   = "other_keys"
	DiskFull      = "disk_full"
	SlowDisk      = "slow_disk"
	Diverged      = "registry_differs"
	Behind        = "behind"
	FewFiles      = "few_open_files"
	DNSFailure    = "silent_name_servers"
	Stuck         = "stuck_changes"
	Overlay       = "uncommitted_lookups"
	Voters        = "number_of_voters"
	Versions      = "different_versions"
	Address       = "wrong_address"
	ShortTimeout  = "short_raft_timeout"
	TempDataPath  = "temporary_data_path"
	ClosedPorts   = "closed_cluster_ports"
	NsqdGone      = "nsqd_gone"
	NsqdAddress   = "nsqd_address"
	NsqdChannels  = "nsqd_without_channels"
	NotEnrolled   = "not_enrolled"
	TopicIdle     = "topic_without_nsqd"
	TopicDeleted  = "deleted_topic"
	ChannelUnheld = "channel_without_nsqd"
	SplitBrain    = "split_brain"
	Restarting    = "restart_loop"
	TLSHandshakes = "tls_handshakes_failing"

	// Components raise these kinds as a Condition.
	ReplicationStalled = "replication_stalled"
	CopyFailed         = "copy_failed"
	RestartBlocked     = "restart_blocked"
	RepeatedErrors     = "repeated_errors"
)

// Kinds returns all kinds.
func Kinds() []string {
	return []string{
		Down, NotReady, NoLeader, NoCluster, Partition, ClockSkew, Certificate, KeyMismatch, DiskFull, SlowDisk,
		Diverged, Behind, FewFiles, DNSFailure, Stuck, Overlay, Voters, Versions, Address, ShortTimeout, TempDataPath,
		ClosedPorts, NsqdGone, NsqdAddress, NsqdChannels, NotEnrolled, TopicIdle, TopicDeleted,
		ChannelUnheld, SplitBrain, Restarting, TLSHandshakes, ReplicationStalled, CopyFailed, RestartBlocked,
		RepeatedErrors,
	}
}

// Facts are what a replica knows of its cluster. Only Status and Now are required.
type Facts struct {
	Status    api.Status        // as the replica shows it, without findings
	Now       time.Time         // by the clock of the replica
	Reports   map[string]Report // by id; of replicas that have ever answered
	SlowWrite time.Duration     // what a write takes on a slow disk
	Links     []Link            // between voters
	Closed    string            // why no other replica can connect to this one, "" if they can
	Registry  Registry
	// HasLeader holds, by id, whether a replica that belongs to a cluster knows its leader.
	HasLeader map[string]bool
}

// judge collects findings.
type judge struct {
	Facts
	members []api.Member // of the cluster
	leader  string       // see leaderOf
	voting  api.Voting
	found   []api.Finding
	shutOut bool // others refuse this replica, so it cannot know how they are
	// ids of replicas with a finding that says why they are down, refuse others, or are not ready
	known map[string]bool
}

// Of returns all findings, problems first. Since is only set if the facts tell it, see Tracker.
//
// Do has what to type between backticks, and before it where or why.
func Of(f Facts) []api.Finding {
	f.Status.Voting = VotingOf(f)
	j := &judge{
		Facts:   f,
		members: membersOf(&f.Status),
		leader:  leaderOf(&f.Status),
		voting:  f.Status.Voting,
		known:   make(map[string]bool),
		found:   []api.Finding{},
	}
	// A cause is checked before the symptoms that it explains.
	checks := []func(){
		j.clocks, j.certificates, j.strangers, j.keys, j.fullDisks, j.registries, j.files, j.checkConditions,
		j.checkSplitBrain, j.checkLostData, j.checkRestartLoops, j.down, j.links, j.unready, j.leaderless, j.stuck,
		j.slowDisks, j.behind, j.voters, j.versions, j.addresses, j.shortTimeout, j.outsiders,
	}
	if f.Status.Role == api.RoleNone {
		checks = []func(){j.noCluster, j.shortTimeout, j.checkConditions}
	}
	checks = append(checks,
		j.names, j.forgetful, j.closedPorts, j.goneNsqds, j.checkIdleTopics, j.checkDeletedTopics,
		j.checkUnheldChannels, j.nsqdAddresses, j.channels, j.notEnrolled, j.checkHandshakes,
	)
	for _, check := range checks {
		check()
	}
	Sort(j.found)
	return j.found
}

// add adds a finding.
func (j *judge) add(f api.Finding) {
	// The lists are never nil, which would be null in JSON. Topics holds only what the text names.
	f.Where = append([]string{}, f.Where...)
	f.Topics = append([]string{}, f.Topics[:min(len(f.Topics), mostTopics)]...)
	j.found = append(j.found, f)
}

// membersOf returns the members that belong to the cluster.
func membersOf(s *api.Status) []api.Member {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m api.Member) bool { return m.Role == api.RoleNone })
}

// leaderOf returns the name of the leader, "" for none. A replica that hears no leader may know
// from others that there is one.
func leaderOf(s *api.Status) string {
	for _, m := range s.Members {
		if s.Leader == "" && m.Alive && m.LedMS > 0 {
			return m.Name
		}
	}
	return s.Leader
}

// votes reports whether a replica votes.
func votes(m api.Member) bool { return m.Role.Votes() }

// listed joins names, as in "r1, r2 and r3". Of many it returns the first, and how many more there are.
func listed(names []string) string {
	const most = 5
	switch n := len(names); {
	case n == 0:
		return "none"
	case n == 1:
		return names[0]
	case n > most:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), n-most)
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}

// Count formats a number of things.
func Count(n int, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}

// are returns a verb after a number of things.
func are(n int) string {
	if n == 1 {
		return "is"
	}
	return "are"
}

// lasting formats a duration for people.
func lasting(d time.Duration) string {
	d = d.Abs().Round(time.Second)
	switch {
	case d >= 48*time.Hour:
		return Count(int(d.Hours()/24), "day")
	case d >= time.Hour:
		return d.Truncate(time.Minute).String()[:strings.Index(d.Truncate(time.Minute).String(), "m")+1]
	}
	return d.String()
}

package findings

// The kinds of findings. Alert rules and scripts select findings by these values, so they never change.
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

// Kinds returns every kind of finding, in the order in which the manual lists them.
func Kinds() []string {
	return []string{
		Down, NotReady, NoLeader, NoCluster, Partition, ClockSkew, Certificate, KeyMismatch, DiskFull, SlowDisk,
		Diverged, Behind, FewFiles, DNSFailure, Stuck, Overlay, Voters, Versions, Address, ShortTimeout, TempDataPath,
		ClosedPorts, NsqdGone, NsqdAddress, NsqdChannels, NotEnrolled, TopicIdle, TopicDeleted,
		ChannelUnheld, SplitBrain, Restarting, TLSHandshakes, ReplicationStalled, CopyFailed, RestartBlocked,
		RepeatedErrors,
	}
}

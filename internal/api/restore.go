package api

// RestoreReport is the result of a restore, or of its preview. Replicas before 0.4.0 report only
// the counts.
type RestoreReport struct {
	Restored
	// DryRun reports that nothing was changed. In that case, the other fields describe what a
	// restore would do, and Index is the registry index with which the file was compared.
	DryRun bool `json:"dry_run,omitempty"`
	// Removed lists the topics and channels that the restore removed, sorted by topic. A removed
	// topic is listed after its channels.
	Removed []RegistryName `json:"removed,omitempty"`
	// OverLimits describes each of the replica's limits that the registry exceeds after the
	// restore.
	OverLimits []string `json:"over_limits,omitempty"`
}

// RegistryName identifies a channel of a topic, or the topic itself if Channel is empty.
type RegistryName struct {
	Topic   string `json:"topic"`
	Channel string `json:"channel"`
}

package api

import "net/http"

// RestoreOptions controls the restore of a backup.
type RestoreOptions struct {
	// Foreign allows a backup from another cluster.
	Foreign bool
	// Topics restricts the restore to the topics that match one of these patterns, in the syntax of
	// path.Match. Such a restore deletes nothing.
	Topics []string
	// OnlyCopy leaves out the backup's declarations.
	OnlyCopy bool
}

// ErrNotInBackup is passed to Errorf if a pattern in RestoreOptions.Topics matches no topic.
var ErrNotInBackup = &Error{Code: http.StatusNotFound, Message: "TOPIC_NOT_FOUND"}

// RestoreReport is the result of a restore, or of its preview. An empty list of names that is not nil
// is encoded, because the server streams the names into it.
type RestoreReport struct {
	Restored
	// DryRun reports that nothing was changed. In that case, the other fields describe what a
	// restore would do, and Index is the registry index with which the file was compared.
	DryRun bool `json:"dry_run,omitempty"`
	// Created lists the topics and channels that were missing, each topic before its channels. It is
	// set only in a dry run and in a restore of chosen topics.
	Created []RegistryName `json:"created,omitzero"`
	// Channels lists the durable channels that the file has for the chosen topics, whether or not they
	// were missing, except those that had been deleted on the nsqds. It is not set in a dry run or a
	// whole restore.
	Channels []RegistryName `json:"channels,omitzero"`
	// Declared lists the channels that the restore declared, whether or not they were missing.
	Declared []RegistryName `json:"declared,omitzero"`
	// Shared lists the channels that were missing, and that no nsqd of their topic lacked in the file.
	Shared []RegistryName `json:"shared,omitzero"`
	// Removed lists the topics and channels that the restore removed, sorted by topic. A removed
	// topic is listed after its channels.
	Removed []RegistryName `json:"removed,omitzero"`
	// OverLimits describes each of the replica's limits that the registry exceeds after the
	// restore.
	OverLimits []string `json:"over_limits,omitempty"`
}

// RegistryName identifies a channel of a topic, or the topic itself if Channel is empty.
type RegistryName struct {
	Topic   string `json:"topic"`
	Channel string `json:"channel"`
}

// String describes the name in words.
func (n RegistryName) String() string {
	if n.Channel == "" {
		return "topic " + n.Topic
	}
	return "channel " + n.Channel + " of topic " + n.Topic
}

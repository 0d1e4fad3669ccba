// Package duties implements the work that the leader does for the cluster.
//
// Every replica has a Leader. While the replica leads, Leader.Run:
//
//   - adds new replicas as non-voters, a few at a time, and promotes them with hashicorp/raft-autopilot;
//   - declares replicas lost when they stop responding to heartbeats;
//   - raises the log entry format once every server supports the newer one;
//   - distributes the cluster's keys;
//   - commits checkpoints, which let a replica detect that its registry has diverged;
//   - clears expired tombstones;
//   - hands leadership to a voter with better links or a faster disk, and steps down if entries do not
//     commit even though heartbeats succeed.
//
// WatchOrphans, ForgetUnused and CleanUpDeadServers also run on followers, where they remove
// nothing. They only measure how long each session has been orphaned, each ephemeral topic or
// channel unused, and each server dead. A leader change therefore does not restart those timers.
//
// Any replica accepts requests to remove a replica, transfer leadership or change keys, and forwards
// them to the leader. Changes of Raft's configuration are serialized, and each change is checked
// against the voters that respond at that moment. A rejected request changes nothing.
//
// The package uses these terms:
//
//   - An orphan is the session of an nsqd that has lost its replica. The session stays listed for
//     the grace period, which gives the nsqd time to register at another replica.
//   - A checkpoint is a log entry that contains the fingerprint (a hash) of the leader's registry.
//   - The format of log entries determines which kinds of changes they may contain.
//   - A reader is a replica that is configured as a permanent non-voter.
//
// Most decisions are pure functions with table tests. The loops around them gather the inputs and act
// on the result.
package duties

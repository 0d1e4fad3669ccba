package diag

import (
	"fmt"
	"net"
	"strings"
)

// DataFiles names the files of a data path. Any advice to move or delete them must name them, because
// the directory may also hold an nsqd's queues.
const DataFiles = "raft.db, votes, snapshots, replica.json, lives.json, keys.json, peers.json, backup.json, lock"

// MoveDataFiles is the advice to empty the data path of a replica.
const MoveDataFiles = "move the files out of its data path (only " + DataFiles + ")"

// MergeAdvice is the advice for replicas in two clusters. A replica cannot know which cluster has the only
// copy of a channel, and a merge keeps the channels of both. The advice quotes no import command, because
// that also succeeds in the wrong direction, and doctor and the console would add their own --addr to it.
const MergeAdvice = "merge the clusters as docs/emergencies.md describes for a split brain"

// MovedGossipPort returns the port of a gossip address, or "" if it is the one that an address without a port means.
func MovedGossipPort(address string) string {
	if _, port, _ := net.SplitHostPort(address); port != "4163" {
		return port
	}
	return ""
}

// ReverseJoinAdvice is for an operator who has sent join to the named replica of the existing cluster
// by mistake. gossip is that replica's gossip address.
func ReverseJoinAdvice(name, gossip string) string {
	address := name
	if MovedGossipPort(gossip) != "" { // The name alone could lead to another cluster on that machine.
		address = Quote(gossip)
	}
	return "to add a new replica to " + name + "'s cluster, reverse the command, " +
		"as in lookupctl --addr NEW_REPLICA join " + address
}

// ResetNeedsQuorum precedes the advice to reset a replica that still votes. That the cluster has a leader
// proves nothing then, because the leader may depend on this replica's vote.
const ResetNeedsQuorum = "resetting the replica is safe only if the other voters are healthy and have a " +
	"quorum without it (with two voters, add a third)"

// ResetCommand returns the command, in backticks, that restarts a replica with an empty data path. The
// data moves to a hidden subdirectory, because the data path may be a mount point, which cannot be renamed.
// ls leaves out the files that this replica does not have.
func ResetCommand(path string) string {
	script := fmt.Sprintf("systemctl stop raftlookupd && cd %s && old=$(mktemp -d .old-XXXXXX) && "+
		"mv $(ls -d %s 2>/dev/null) $old && systemctl start raftlookupd",
		Quote(path), strings.ReplaceAll(DataFiles, ",", ""))
	return "`sudo sh -c " + Quote(script) + "`"
}

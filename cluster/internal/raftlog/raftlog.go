// Package raftlog adapts the log output of hashicorp/raft for operators. It replaces replica IDs with
// names, and rate-limits the failures that Raft repeats several times a second.
package raftlog

import (
	"log/slog"

	"github.com/hashicorp/go-hclog"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

// Plain returns a logger for the stores of Raft and for autopilot.
func Plain(log *slog.Logger) hclog.Logger { return logging.HCLog(log, "raft") }

// New returns a logger for Raft itself or its transport. It writes names instead of ids, and leaves out
// repeated failures.
func New(log *slog.Logger, own *storage.DataPath, others *peers.Table) hclog.Logger {
	return newRepeatLogger(namingLogger{Plain(log), func() []string { return namePairs(own, others) }})
}

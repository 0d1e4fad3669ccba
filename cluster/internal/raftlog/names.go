package raftlog

import (
	"fmt"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// namePairs returns the arguments for a strings.Replacer that turns replica IDs into names. The
// pairs cover both the full ID and the shortened form that errors use.
func namePairs(own *storage.DataPath, others *peers.Table) []string {
	pairs := appendNames(nil, own.ID, own.Name)
	for _, known := range others.All() {
		pairs = appendNames(pairs, known.ID, known.Name)
	}
	return pairs
}

// appendNames appends the replacement pairs for one replica. It appends nothing if the ID is
// shorter than 8 characters or the name is empty.
func appendNames(pairs []string, id, name string) []string {
	if len(id) < 8 || name == "" {
		return pairs
	}
	return append(pairs, id, name, id[:8]+"…", name)
}

// namingLogger replaces replica IDs with names.
type namingLogger struct {
	hclog.Logger
	// names returns the current result of namePairs.
	names func() []string
}

// Warn implements hclog.Logger.
func (n namingLogger) Warn(msg string, args ...any) { n.Logger.Warn(msg, n.rename(args)...) }

// Info implements hclog.Logger.
func (n namingLogger) Info(msg string, args ...any) { n.Logger.Info(msg, n.rename(args)...) }

// Error implements hclog.Logger.
func (n namingLogger) Error(msg string, args ...any) { n.Logger.Error(msg, n.rename(args)...) }

// rename returns a copy of the key-value pairs in args, with IDs in the values replaced by names.
func (n namingLogger) rename(args []any) []any {
	names := strings.NewReplacer(n.names()...)
	renamed := make([]any, len(args))
	for i, arg := range args {
		renamed[i] = arg
		if f, is := arg.(hclog.Format); is && len(f) > 0 {
			arg = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
		if server, is := arg.(raft.Server); is {
			arg = server.ID
		}
		if text := fmt.Sprint(arg); i%2 == 1 && names.Replace(text) != text {
			renamed[i] = names.Replace(text)
		}
	}
	return renamed
}

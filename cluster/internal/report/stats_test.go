package report

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

func TestAppliedIndex(t *testing.T) {
	log := map[uint64]raft.LogType{
		6:  raft.LogNoop,
		7:  raft.LogBarrier,
		8:  raft.LogCommand,
		9:  raft.LogNoop,
		10: raft.LogConfiguration,
		11: raft.LogNoop,
	}
	read := func(index uint64, entry *raft.Log) error {
		kind, ok := log[index]
		if !ok {
			return errors.New("log not found")
		}
		entry.Type = kind
		return nil
	}
	for name, c := range map[string]struct {
		queued, applied uint64
		want            uint64
	}{
		"everything is applied":       {5, 5, 5},
		"only Raft's own are between": {7, 5, 7},
		"a command is between":        {9, 5, 5},
		"it is a command":             {8, 7, 7},
		"after the command":           {9, 8, 9},
		"it is a configuration":       {10, 9, 9},
		"after the configuration":     {11, 10, 11},
		"the log cannot be read":      {12, 11, 11},
		"Raft has just counted it":    {8, 9, 9},
	} {
		if got := appliedIndex(c.queued, c.applied, read); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

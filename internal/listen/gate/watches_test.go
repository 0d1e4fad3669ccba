package gate

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

func TestWatches(t *testing.T) {
	var log bytes.Buffer
	var counted counters.Set
	w := NewWatches(2, slog.New(slog.NewTextHandler(&log, nil)), &counted)
	for range 2 {
		if err := w.Enter(Stream, "10.0.0.1:1", 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, client := range []string{"10.0.0.1:2", "10.0.0.1:3", "10.0.0.2:1"} {
		if err := w.Enter(WaitingRead, client, 0); !errors.Is(err, api.ErrLimit) ||
			!strings.Contains(err.Error(), "limit of 2 watches") {
			t.Errorf("%s: %v", client, err)
		}
	}
	if n := strings.Count(log.String(), "rejected a watch"); n != 2 {
		t.Errorf("%d lines for two clients:\n%s", n, log.String())
	}
	if all := counted.List(); len(all) != 1 || all[0].Count != 3 || all[0].Values[1] != "max-watches" {
		t.Errorf("counted %v", all)
	}
	w.Leave(0)
	if err := w.Enter(WaitingRead, "10.0.0.1:4", 0); err != nil {
		t.Errorf("Enter after a Leave: %v", err)
	}
	if w.Enter(WaitingRead, "10.0.0.1:5", 0) == nil {
		t.Error("a rejected request freed a slot")
	}
}

func TestNoLimitOfWatches(t *testing.T) {
	w := NewWatches(0, nil, nil)
	if err := w.Enter(Stream, "", 0); err != nil {
		t.Error(err)
	}
	w.Leave(0)
}

func TestOnlyWeightedWatchesCountTopics(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	for w, want := range map[*Watches]int{
		NewWatches(22, log, nil):              22,
		NewWeightedWatches(22, 22, log, nil):  2,
		NewWeightedWatches(5, 1000, log, nil): 5,
	} {
		for range 2 {
			entered := 0
			for w.Enter(Stream, "", 1000) == nil {
				entered++
			}
			if entered != want {
				t.Errorf("%d streams of 1,000 topics fit, want %d", entered, want)
			}
			for range entered {
				w.Leave(1000)
			}
		}
	}
}

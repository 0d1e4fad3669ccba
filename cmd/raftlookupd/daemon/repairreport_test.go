package daemon

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/raftlookupd/internal/repair"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func TestReportOfFailedRepairsIsSmall(t *testing.T) {
	now, names := time.Now(), slices.Repeat([]string{strings.Repeat("c", 64)}, 100)
	on := func(address string) repair.Failure {
		return repair.Failure{
			Nsqd:   fsm.ProducerInfo{BroadcastAddress: address},
			Debt:   fsm.Debt{Owed: names, Unclaimed: names},
			IsBare: true,
			Err:    errors.New(strings.Repeat("\x1b", 1<<16)),
			Since:  now.Add(-findings.OwedFor),
		}
	}
	recent, unproven := on("recent"), on("unproven")
	recent.Since, unproven.Debt = now, fsm.Debt{IfNew: names}
	all := slices.Concat([]repair.Failure{recent, unproven, on(strings.Repeat("long", 1<<10))},
		slices.Repeat([]repair.Failure{on("n1")}, 100), []repair.Failure{on("n2")})
	abridged := abridgeFailures(all, now)
	var nsqds []string
	for _, f := range abridged {
		nsqds = append(nsqds, f.Nsqd.Address)
	}
	if encoded, _ := json.Marshal(abridged); len(encoded) > 6<<10 || strings.Join(nsqds, " ") != "n1 n2 n1 n1" {
		t.Errorf("%d bytes about %.40q", len(encoded), nsqds)
	}
}

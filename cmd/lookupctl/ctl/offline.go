package ctl

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// OfflineNsqds is what `nodes --offline` and `drain --offline` print.
type OfflineNsqds struct {
	Offline []api.OfflineNsqd `json:"offline"` // the most recently disconnected first
	Retired bool              `json:"retired"` // true after `drain --offline`
}

func (p *program) listOffline(ctx context.Context) error {
	offline, err := p.client.Offline(ctx)
	if err := cmp.Or(requireWhole(p.client), err); err != nil {
		return err
	}
	return p.out.Show(OfflineNsqds{Offline: offline}, func(pg *output.Page) { showOffline(pg, offline) })
}

func showOffline(pg *output.Page, offline []api.OfflineNsqd) {
	rows := [][]output.Cell{output.Head("NODE", "OFFLINE SINCE", "LAST NSQD OF")}
	for _, n := range offline {
		rows = append(rows, output.Cells(n.Producer, n.Since.Local().Format(time.DateTime),
			output.OrDash(output.Abbreviate(n.Topics, 5))))
	}
	pg.Table(rows)
}

// retireOffline retires every offline nsqd.
func (p *program) retireOffline(ctx context.Context) error {
	offline, err := p.client.Offline(ctx)
	if err := cmp.Or(requireWhole(p.client), err); err != nil {
		return err
	}
	// The finding outlasts an nsqd's return by a few seconds, and also names unreachable nsqds that are still listed.
	connected, _ := p.client.Nsqds(ctx)
	isBack := make(map[string]bool)
	for _, n := range connected {
		isBack[client.RegisteredProducer(n).DisplayName()] = true
	}
	offline = slices.DeleteFunc(offline, func(n api.OfflineNsqd) bool {
		if isBack[n.Producer] {
			p.out.Note("%s is in lookups, so it is not retired; if its machine is off, try again in a few minutes",
				n.Producer)
		}
		return isBack[n.Producer]
	})
	err = client.ForEach(ctx, p.out, "retiring nsqds", offline, func(ctx context.Context, n api.OfflineNsqd) error {
		return p.postDrain(ctx, n.Producer, "")
	})
	// The request drains an nsqd that has reconnected since it was listed, so undo that. An interrupt or a
	// closed pipe must not prevent it, because a later run would not know about that nsqd.
	ctx = context.WithoutCancel(ctx)
	for _, d := range p.client.Drained(ctx) {
		if i := slices.IndexFunc(offline, func(n api.OfflineNsqd) bool { return n.Producer == d.Producer }); i >= 0 {
			offline = slices.Delete(offline, i, i+1)
			p.out.Note("%s is back, and stays in service", d.Producer)
			err = errors.Join(err, p.postDrain(ctx, d.Node, "true"))
		}
	}
	if err != nil {
		return adviseToResume(err)
	}
	return p.out.Show(OfflineNsqds{Offline: offline, Retired: true}, func(pg *output.Page) {
		if len(offline) == 0 {
			pg.Line("no nsqd is offline")
			return
		}
		showOffline(pg, offline)
		pg.Line("retired %s; messages on their disks are not delivered", findings.Count(len(offline), "nsqd"))
	})
}

// postDrain sends one request to /producer/drain. An nsqd that the replica no longer knows is not an error.
func (p *program) postDrain(ctx context.Context, node, undo string) error {
	err := p.retryUntilLeader(ctx, func() error {
		return p.client.Do(ctx, http.MethodPost, client.DrainPath, client.Params("node", node, "undo", undo), nil)
	})
	if client.HasCode(err, "NODE_NOT_FOUND") {
		return nil
	}
	return err
}

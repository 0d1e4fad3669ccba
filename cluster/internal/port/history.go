package port

import (
	"context"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

// judge accepts or refuses the replica at the other end of a connection by its Hello, see peers.Table.Meet. It may
// block for probeTimeout, and for the disk.
func (p *Port) checkHistory(c *trackedConn, id string, said peers.Hello, is trust) error {
	m := p.peers.Meet(id, said, p.stillRunning)
	defer m.Done()
	if m.Refusal == "" {
		c.setPeer(id, said.NewestStart(), is == authenticated) // before Save, so that a newer start can close c meanwhile
		if m.Changed {
			p.dropOtherStarts(id, said.NewestStart())
		}
	}
	if m.Changed {
		_ = p.peers.Save()
	}
	if m.IsNew {
		p.log.Error("refused a replica", "name", said.Name, "id", id, "address", said.Address, "reason", m.Refusal)
	}
	if m.Refusal != "" {
		return &historyError{m.Refusal}
	}
	return nil
}

// stillRunning reports whether the known start of a replica answers at any known address, or at that of the new start.
func (p *Port) stillRunning(known peers.Record, said peers.Hello) bool {
	addresses := known.Where()
	addresses = append(p.peers.LastIPs(addresses), addresses...)
	if said.Address != "" && !slices.Contains(addresses, said.Address) {
		addresses = append(slices.Clip(addresses), said.Address)
	}
	ctx, cancel := context.WithTimeout(p.running, p.peers.ScaleTimeout(probeTimeout))
	defer cancel()
	answers := make(chan bool, len(addresses))
	for _, address := range addresses {
		p.wg.Go(func() {
			now, err := p.Probe(ctx, known.ID, address)
			answers <- err == nil && now.NewestStart() == known.Start
		})
	}
	for range addresses {
		if <-answers {
			return true
		}
	}
	return false
}

package wire

import (
	"context"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

// judge accepts or refuses the replica at the other end of a connection by its Hello, see peers.Table.Meet. It may
// block for probeTimeout, and for the disk.
func (p *Port) judge(c *trackedConn, id string, said peers.Hello, is trust) error {
	m := p.Book.Meet(id, said, p.stillAnswers)
	defer m.Done()
	if m.Refusal == "" {
		c.setPeer(id, said.NewestStart(), is == proved) // before Save, so that a newer start can close c meanwhile
		if m.Changed {
			p.dropOtherStarts(id, said.NewestStart())
		}
	}
	if m.Changed {
		_ = p.Book.Save()
	}
	if m.IsNew {
		p.log.Error("refused a replica", "name", said.Name, "id", id, "address", said.Address, "reason", m.Refusal)
	}
	if m.Refusal != "" {
		return &errHistory{m.Refusal}
	}
	return nil
}

// stillAnswers reports whether the known start of a replica answers at any known address, or at that of the new start.
func (p *Port) stillAnswers(known peers.Record, said peers.Hello) bool {
	addresses := known.Where()
	addresses = append(p.Book.LastIPs(addresses), addresses...)
	if said.Address != "" && !slices.Contains(addresses, said.Address) {
		addresses = append(slices.Clip(addresses), said.Address)
	}
	ctx, cancel := context.WithTimeout(p.running, p.Book.ScaleTimeout(probeTimeout))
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

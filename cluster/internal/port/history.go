package port

import (
	"context"
	"slices"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

// checkHistory rejects the replica at the other end of c if its Hello shows an outdated copy of its
// data path; see peers.Table.Meet. The call may block for probeTimeout and for a disk write.
func (p *Port) checkHistory(c *trackedConn, id string, hello peers.Hello, level trust) error {
	m := p.peers.Meet(id, hello, p.stillRunning)
	defer m.Done()
	if m.Refusal == "" {
		// Record the peer's identity before Save, which is slow. If a newer process of the same
		// replica connects in the meantime, its handshake can then find and close c.
		c.setPeer(id, hello.NewestStart(), level == authenticated)
		if m.Changed {
			p.dropOtherStarts(id, hello.NewestStart())
		}
	}
	if m.Changed {
		_ = p.peers.Save()
	}
	if m.IsNew {
		p.log.Error("rejected a replica's data path",
			"name", hello.Name, "id", id, "address", hello.Address, "reason", m.Refusal)
	}
	if m.Refusal != "" {
		return &historyError{m.Refusal}
	}
	return nil
}

// stillRunning reports whether the previously accepted process of a replica still responds, either
// at one of its known addresses or at the address in the new process's Hello.
func (p *Port) stillRunning(known peers.Record, hello peers.Hello) bool {
	addresses := known.Where()
	addresses = append(p.peers.LastIPs(addresses), addresses...)
	if hello.Address != "" && !slices.Contains(addresses, hello.Address) {
		addresses = append(slices.Clip(addresses), hello.Address)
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

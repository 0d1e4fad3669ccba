package peers

import (
	"net"
	"net/netip"

	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// LastIPs returns the addresses (IP:port) to which the names in others have led last.
func (t *Table) LastIPs(others []string) (all []string) {
	for _, address := range others {
		if host, port := hostaddr.SplitName(address); host != "" {
			all = append(all, hostaddr.WithPort(t.Resolver.Good(host), port)...)
		}
	}
	return all
}

// NoteIP records that a replica has answered at an address (host:port), which has led to the other one.
func (t *Table) NoteIP(address string, at net.Addr) {
	host, _ := hostaddr.SplitName(address)
	if to, err := netip.ParseAddrPort(at.String()); host != "" && err == nil {
		t.Resolver.SetGood(host, to.Addr().Unmap())
	}
}

// LacksIP reports whether this replica has never connected to one that announces a name. Then only
// name servers know where that is.
func (t *Table) LacksIP(id string) bool {
	all := t.Addresses(id)
	if len(all) == 0 {
		return false
	}
	host, _ := hostaddr.SplitName(all[0])
	return host != "" && len(t.Resolver.Good(host)) == 0
}

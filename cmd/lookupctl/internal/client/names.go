package client

import "sync"

// Names maps an nsqd's node and HTTP address to its display name. It covers the nsqds that
// lookupctl has seen in responses, and is safe for concurrent use.
type Names struct{ byAddress sync.Map }

// Learn records the display name of an nsqd.
func (d *Names) Learn(p Producer) {
	d.byAddress.Store(p.NodeName(), p.DisplayName())
	d.byAddress.Store(p.HTTPAddress(), p.DisplayName())
}

// NameOf returns the display name for a node or an HTTP address. An unknown address is returned
// unchanged.
func (d *Names) NameOf(address string) string {
	if name, known := d.byAddress.Load(address); known {
		return name.(string)
	}
	return address
}

// Set records the display name for an address.
func (d *Names) Set(address, name string) { d.byAddress.Store(address, name) }

package client

import "sync"

// Names maps the nodes that /nodes has listed to display names, for the commands that compare registries
// by node. It is safe for concurrent use.
type Names struct{ byNode sync.Map }

// Learn records the display name of an nsqd.
func (d *Names) Learn(p Producer) {
	d.byNode.Store(p.NodeName(), p.DisplayName())
}

// NameOf returns the display name for a node. An unknown node is returned unchanged.
func (d *Names) NameOf(node string) string {
	if name, known := d.byNode.Load(node); known {
		return name.(string)
	}
	return node
}

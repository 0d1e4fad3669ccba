package gossip

import (
	"bytes"
	"errors"
	"net/netip"
)

// An encoded Meta ends with its signature as the last field. That covers all bytes before, and so
// also fields that a reader does not know.
const (
	sealStart, sealEnd = `,"g":"`, `"}`
	signatureLength    = 20
	// sealLength is how much longer a Meta gets.
	sealLength = len(sealStart) + signatureLength + len(sealEnd) - 1
)

// seal adds a signature to an encoded Meta. An empty one changes nothing.
func seal(meta []byte, signature string) []byte {
	if signature == "" {
		return meta
	}
	return append(meta[:len(meta)-1:len(meta)-1], sealStart+signature+sealEnd...)
}

// unseal returns an encoded Meta as it was before seal, and its signature, "" for none.
func unseal(b []byte) (meta []byte, signature string) {
	start := len(b) - sealLength - 1
	if start < 0 || !bytes.HasPrefix(b[start:], []byte(sealStart)) || !bytes.HasSuffix(b, []byte(sealEnd)) {
		return b, ""
	}
	return append(b[:start:start], '}'), string(b[start+len(sealStart) : len(b)-len(sealEnd)])
}

// signed returns what is signed of a node: its name, the host:port of its gossip, and its encoded Meta.
func signed(node string, address netip.AddrPort, meta []byte) []string {
	return []string{"gossip", node, address.String(), string(meta)}
}

// errUnsigned refuses a node that says that it is part of the cluster.
var errUnsigned = errors.New("it says that it is part of the cluster, but does not sign that with the cluster's keys")

// verify returns an error if a node without the signature of the cluster's keys announces a replica of this cluster, or
// announces a server as blank. Until every server has the keys it accepts all. A server may say that it is of another
// cluster now, as after 'raftlookupd recover'; greetings on the cluster port decide whether to believe it.
func (g *Gossip) verify(node string, address netip.AddrPort, m Meta, raw []byte) error {
	if g.ask.Keys == nil || g.members.lists(node, address, m) { // an old announcement may still be on its way
		return nil
	}
	cluster := m.Cluster
	if cluster == "" && g.ask.Servers != nil && g.ask.Servers()[m.ID] {
		cluster = g.ask.Describe().Cluster
	}
	meta, signature := unseal(raw)
	if k := g.ask.Keys.Get(cluster); k.Required && !k.Verify(signature, signed(node, address, meta)...) {
		return errUnsigned
	}
	return nil
}

// asListed returns a Meta as Members may list it. That a server of this cluster is part of another one now is not
// signed, and must not replace what is known of the server. So it is listed under an id of its own.
func (g *Gossip) asListed(m Meta) Meta {
	if g.ask.Keys == nil || g.ask.Servers == nil || m.Cluster == "" {
		return m
	}
	own := g.ask.Describe().Cluster
	if m.Cluster != own && g.ask.Keys.Get(own).Required && g.ask.Servers()[m.ID] {
		m.ID += "." + m.Cluster
	}
	return m
}

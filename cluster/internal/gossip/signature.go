package gossip

import (
	"bytes"
	"errors"
	"net/netip"
)

// The signature is appended to an encoded Meta as its last JSON field. The signature covers all
// preceding bytes, including fields that the reader does not know.
const (
	sealStart, sealEnd = `,"g":"`, `"}`
	signatureLength    = 20
	// sealLength is the number of bytes that a signature adds.
	sealLength = len(sealStart) + signatureLength + len(sealEnd) - 1
)

// seal appends a signature to an encoded Meta, unless the signature is empty.
func seal(meta []byte, signature string) []byte {
	if signature == "" {
		return meta
	}
	return append(meta[:len(meta)-1:len(meta)-1], sealStart+signature+sealEnd...)
}

// unseal is the inverse of seal. The signature is empty if b has none.
func unseal(b []byte) (meta []byte, signature string) {
	start := len(b) - sealLength - 1
	if start < 0 || !bytes.HasPrefix(b[start:], []byte(sealStart)) || !bytes.HasSuffix(b, []byte(sealEnd)) {
		return b, ""
	}
	return append(b[:start:start], '}'), string(b[start+len(sealStart) : len(b)-len(sealEnd)])
}

// signed returns the strings that a node's signature covers: the node's name, gossip address and
// encoded Meta.
func signed(node string, address netip.AddrPort, meta []byte) []string {
	return []string{"gossip", node, address.String(), string(meta)}
}

// errUnsigned rejects a node that claims to be a member without a valid signature.
var errUnsigned = errors.New("it claims to be a member but has no valid signature")

// verify checks a node's signature. Until all servers have the cluster's keys, verify accepts every
// node. After that, a node needs a valid signature if it claims to belong to this cluster, or if it
// has a server's ID but claims to have no cluster. A server that claims to have moved to another
// cluster, as happens after `raftlookupd recover`, needs no signature, because the handshake on the
// cluster port checks that claim.
func (g *Gossip) verify(node string, address netip.AddrPort, m Meta, raw []byte) error {
	// Accept an announcement that matches a listed member without checking it again. It may have
	// been signed before a key change and still be circulating.
	if g.callbacks.Keys == nil || g.members.lists(node, address, m) {
		return nil
	}
	cluster := m.Cluster
	if cluster == "" && g.callbacks.Servers != nil && g.callbacks.Servers()[m.ID] {
		cluster = g.callbacks.Describe().Cluster
	}
	meta, signature := unseal(raw)
	if k := g.callbacks.Keys.Get(cluster); k.Required && !k.Verify(signature, signed(node, address, meta)...) {
		return errUnsigned
	}
	return nil
}

// signsWithOtherKeys reports whether the members of the given cluster that responded at the contacted
// addresses sign with keys that this replica lacks. Some of them may have outdated keys themselves,
// so the result is true only if at least half of the signatures are invalid.
func (g *Gossip) signsWithOtherKeys(cluster string, contacts []Contact) bool {
	if g.callbacks.Keys == nil {
		return false
	}
	k := g.callbacks.Keys.Get(cluster)
	valid, invalid := make(map[string]bool), make(map[string]bool)
	for _, c := range contacts {
		for _, m := range c.responder() {
			meta, signature := unseal([]byte(m.announcement))
			address, err := netip.ParseAddrPort(m.Gossip)
			switch {
			case err != nil || signature == "" || m.Cluster != cluster || m.Node == g.name:
			case k.Verify(signature, signed(m.Node, address, meta)...):
				valid[m.ID] = true
			default:
				invalid[m.ID] = true
			}
		}
	}
	// Until every server has the keys, a replica that lacks them is not locked out.
	return k.Required && len(invalid) > 0 && len(invalid) >= len(valid)
}

// KeysDiffer reports whether the members that this replica last found at its join addresses use
// different keys. A replica that was removed and missed a key rotation ignores their gossip, so it
// cannot learn from a handshake that it is locked out if they have moved since. KeysDiffer does not
// block.
func (g *Gossip) KeysDiffer() bool { return g.keysDiffer.Load() }

// asListed returns the Meta in the form in which Members should list it. The Meta may claim that
// one of this cluster's servers now belongs to another cluster. Such a claim is unsigned and must
// not overwrite what is known about that server, so asListed gives the Meta a separate ID.
func (g *Gossip) asListed(m Meta) Meta {
	if g.callbacks.Keys == nil || g.callbacks.Servers == nil || m.Cluster == "" {
		return m
	}
	own := g.callbacks.Describe().Cluster
	if m.Cluster != own && g.callbacks.Keys.Get(own).Required && g.callbacks.Servers()[m.ID] {
		m.ID += "." + m.Cluster
	}
	return m
}

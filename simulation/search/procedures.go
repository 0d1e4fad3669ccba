package search

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// patience is how long the operator waits for the cluster before abandoning a procedure.
const patience = 40 * time.Second

// operate waits until the operator is free. The caller must call the returned function when it has
// finished.
func (g *group) operate() (done func()) {
	g.block(func() { _ = g.operatorMu.LockContext(g.ctx) })
	return g.operatorMu.Unlock
}

func (n *node) isReady() error {
	if n.observe(); !n.inspection.Ready {
		return fmt.Errorf("%s is not ready", n)
	}
	return nil
}

// tolerates returns nil if the node reports that the cluster can tolerate the loss of another
// machine.
func (n *node) tolerates() error {
	// The replica may serve /readyz from probes that began up to half a second earlier. Wait that
	// long after the last machine was retired, so that the response reflects its loss.
	n.group.sleep(time.Until(n.group.lastRetired.Add(500 * time.Millisecond)))
	if err := n.isReady(); err != nil {
		return err
	}
	if _, err := n.request(http.MethodGet, "/readyz?tolerate=1", nil); err != nil {
		return fmt.Errorf("/readyz?tolerate=1 at %s: %w", n, err)
	}
	return nil
}

// formed reports whether the operator has a cluster to work on. If the cluster is still forming, the
// call waits for it.
func (g *group) formed() bool {
	err := g.await(patience, func() error {
		if g.observe(); g.leader() == nil && !g.doomed {
			return errors.New("there is no leader")
		}
		return nil
	})
	return err == nil && !g.doomed
}

func (t *task) grow() {
	defer t.operate()()
	if !t.formed() {
		return
	}
	defer t.disturb().end()
	var added []*node
	count := t.Count
	if t.Variant == "as many again" {
		count = t.setup.Voters
	}
	for range min(count, maxNodes-len(t.nodes)) {
		added = append(added, t.install("", "", t.Variant == "readers"))
	}
	// New machines are often in another zone, so they reach each other before they reach the
	// cluster. Simulate that by slowing their links to the existing nodes.
	if len(added) > 1 && chance(t.rand, 50) {
		defer t.impair(added, "", slowResponse).end()
		defer t.sleep(5 * time.Second)
	}
	for _, n := range added {
		n.configure(false)
		n.release()
	}
}

// interruptJoin adds a machine, and interrupts its replica when the replica has joined the cluster but
// not yet received the log.
func (t *task) interruptJoin() {
	defer t.operate()()
	if !t.formed() || len(t.nodes) >= maxNodes {
		return
	}
	defer t.disturb().end()
	n := t.install("", "", false)
	n.configure(false)
	n.release()
	for began := time.Now(); n.inspection.Cluster == "" && time.Since(began) < 3*time.Second; n.observe() {
		t.sleep(2 * time.Millisecond)
	}
	if t.Variant == "leave" {
		t.leaveAt(n)
	} else if n.claim() {
		n.halt(t.Variant)
		t.sleep(t.Lasts)
		n.release()
	}
}

// replace replaces machines one at a time, as docs/replacing.md describes.
func (t *task) replace() {
	defer t.operate()()
	if !t.formed() || len(t.voters()) < 3 {
		return
	}
	if t.await(patience, func() error { return t.anyNode().tolerates() }) != nil {
		return
	}
	f, began := t.disturb(), time.Now()
	defer f.end()
	healthy := t.converged() == nil
	for _, old := range t.targets() {
		err := t.replaceOne(old)
		// With a long -dead-after, a failed replacement is not a bug: dead voters remain members,
		// so /readyz?tolerate=1 keeps failing.
		if healthy && t.undisturbed(began, f) && !t.removesSlowly() {
			t.must(checkReplacements, err)
		}
		if err != nil {
			return
		}
	}
}

func (t *task) replaceOne(old *node) error {
	var next *node
	add := func(name, address string) {
		next = t.install(name, address, old.reader)
		next.configure(false)
		next.release()
	}
	if t.Variant == "start first" {
		add("", "")
		if err := t.await(patience, next.isReady); err != nil {
			return err
		}
	}
	if !old.awaitClaim() {
		return nil
	}
	if err := t.await(patience, func() error { return t.anyNode().tolerates() }); err != nil {
		old.release()
		return err
	}
	name, address := old.Name(), old.Machine.Addr().String()
	old.retire(t.anyHalt())
	switch t.Variant {
	case "stop first":
		add("", "")
	case "same name":
		add(name, "")
	case "same address":
		add("", address)
	case "same name and address":
		add(name, address)
	}
	return t.await(patience, next.isReady)
}

// decommission retires a machine without telling its cluster. The operator removes it later.
func (t *task) decommission() {
	defer t.operate()()
	n := t.target()
	if len(t.voters()) < 3 || !n.claim() {
		return
	}
	if t.anyNode().tolerates() != nil {
		n.release()
		return
	}
	defer t.disturb().end()
	n.retire(t.anyHalt())
}

func (t *task) roll() {
	defer t.operate()()
	defer t.disturb().end()
	t.restartAll(t.nodes, t.Variant == "new addresses")
}

// restartAll restarts each node, and waits a while for it to become ready before restarting the
// next node.
func (t *task) restartAll(nodes []*node, move bool) {
	for _, n := range slices.Clone(nodes) {
		if !n.awaitClaim() {
			continue
		}
		n.stop()
		if move {
			n.moveTo(t.NewAddress())
		}
		n.release()
		_ = t.await(10*time.Second, n.isReady)
	}
}

// enableTLS secures a running cluster with two rolling restarts, as docs/tls.md describes.
func (t *task) enableTLS() {
	defer t.operate()()
	if t.setup.Security != Plain || !t.formed() {
		return
	}
	defer t.disturb().end()
	for _, stage := range []Security{PreferTLS, RequireTLS} {
		t.setup.Security = stage
		t.restartAll(t.nodes, false)
	}
}

// demote restarts a voter as a reader. In one variant, it then restarts the reader as a voter.
func (t *task) demote() {
	defer t.operate()()
	n := t.target()
	if !t.formed() || n.reader || len(t.voters()) < 2 || !n.awaitClaim() {
		return
	}
	healthy := t.converged() == nil
	if !n.isMember() || !t.ledger.committed(t.id).servers[n.inspection.ID] {
		n.release()
		return
	}
	f, began := t.disturb(), time.Now()
	defer f.end()
	restartAs := func(reader bool) bool {
		n.halt(t.anyHalt())
		n.reader, n.awaitsDemotion = reader, reader
		t.configurations.settled = nil
		n.configure(false)
		n.release()
		err := t.await(patience, t.converged)
		if err == nil {
			err = n.write()
		}
		if healthy && t.undisturbed(began, f) {
			t.must(checkDemotions, err)
		}
		return err == nil
	}
	if restartAs(true) && t.Variant == "for a while" && n.awaitClaim() {
		restartAs(false)
	}
}

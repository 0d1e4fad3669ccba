package port

import (
	"cmp"
	"errors"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// unproved is the beginning of both refusals below. The other side knows them by it.
const unauthenticatedText = "it does not prove that it is part of the cluster"

// ErrUnauthenticated refuses a replica that does not have the keys of the cluster.
var ErrUnauthenticated = errors.New(unauthenticatedText + ", because it lacks the cluster's keys (keys.json in the data path); " +
	"if it is a replica of this cluster, move its data path away and let it join again")

// errKeysDiffer is ErrUnauthenticated for the dialer, which may be the one that lacks them.
var errKeysDiffer = errors.New(unauthenticatedText + ", because it and this replica have different keys: " +
	"the one that was away while they were replaced must move its data path away and join again")

// claim is what both sides of a connection sign with the cluster's keys. The challenges are random, so that a recorded
// signature is worth nothing.
type claim struct {
	kind                               byte
	cluster                            string // of the dialer
	dialer, accepter                   string // ids
	dialerChallenge, accepterChallenge string // the challenges of the dialer and of the accepter
}

// claim returns what both sides sign after this greeting. accepter is the id of the other side, and
// challenge is its own.
func (g request) claim(accepter, challenge string) claim {
	return claim{g.kind, g.from.Cluster, g.from.ID, accepter, g.hello.Challenge, challenge}
}

// by returns the parts that one side signs.
func (c claim) by(side string) []string {
	return []string{"greeting", side, string(c.kind), c.cluster, c.dialer, c.accepter, c.dialerChallenge, c.accepterChallenge}
}

const (
	byDialer   = "dialer"
	byAccepter = "accepter"
)

// sign signs a claim for one side, with the newest key of the dialer's cluster. It returns "" without a key.
func (p *Port) sign(c claim, side string) string { return p.keys.Get(c.cluster).Sign(c.by(side)...) }

// isSigned reports whether a signature is that of a claim for one side, by a replica that has a key of the cluster.
func (p *Port) isSigned(c claim, side, signature string) bool {
	return p.keys.Get(c.cluster).Verify(signature, c.by(side)...)
}

// newChallenge returns a random text.
func newChallenge() string { return storage.RandomID() }

// trust is what a replica has shown of itself when a connection with it begins. It decides what follows.
type trust int

const (
	authenticated trust = iota // it has proved that it is part of the cluster
	trusted                    // it has not, and need not
	stranger                   // any program could say what it says, but it may ask and answer questions
	unauthorized               // it has not, and must: it is refused
)

// trustOf returns the trust in the replica at the other end of a connection. signed says that it
// has signed the claim as a member.
//
// Once every server has the cluster's keys, a proof is due for all that members do. A newcomer has
// none, and only asks and answers questions. It may have old keys, and takes the newest in a call
// without a proof. In an encrypted call the certificate is enough, so that a server that lacks the
// newest keys can get them.
func (p *Port) trustOf(other Peer, kind byte, encrypted, signed bool) trust {
	question := kind == KindCall && (encrypted || p.local.Self().Cluster == "")
	switch {
	case signed:
		return authenticated
	case !p.requiresAuth(other.Cluster):
		return trusted
	case !question && (kind == KindRaft || kind == KindJournal || other.Cluster != "" || p.mayBeServer(other.ID)):
		return unauthorized
	case other.Cluster == "":
		return stranger
	}
	return trusted
}

// requiresAuth reports whether every server of the cluster that another replica is part of, or of
// this replica's own one, has the cluster's keys.
func (p *Port) requiresAuth(cluster string) bool {
	return p.keys.Get(cmp.Or(cluster, p.local.Self().Cluster)).Required
}

// DropUnauthenticated closes the connections with replicas that have not proved that they are part of the cluster, although
// they can. It is called when this replica becomes part of a cluster, and when the keys change.
func (p *Port) DropUnauthenticated() {
	if !p.requiresAuth("") {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open.CloseIf(func(c *trackedConn) bool { return c.id != "" && !c.authenticated })
}

// Trusts reports whether the replica at the other end of a connection may act as a member. It may if it
// has authenticated, or if the cluster does not require authentication yet.
func (p *Port) Trusts(r Remote) bool { return r.Authenticated || !p.requiresAuth("") }

// KeysDiffer reports whether the member that was dialed last had different keys than this replica.
func (p *Port) KeysDiffer() bool { return p.keysDiffer.Load() }

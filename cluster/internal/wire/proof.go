package wire

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// unproved is the beginning of both refusals below. The other side knows them by it.
const unproved = "it does not prove that it is part of the cluster"

// errUnproved refuses a replica that does not have the keys of the cluster.
var errUnproved = errors.New(unproved + ", because it lacks the cluster's keys (keys.json in the data path); " +
	"if it is a replica of this cluster, move its data path away and let it join again")

// errOtherKeys is errUnproved for the dialer, which may be the one that lacks them.
var errOtherKeys = errors.New(unproved + ", because it and this replica have different keys: " +
	"the one that was away while they were replaced must move its data path away and join again")

// claim is what both sides of a connection sign with the cluster's keys. The challenges are random, so that a recorded
// signature is worth nothing.
type claim struct {
	kind              byte
	cluster           string // of the dialer
	dialer, accepter  string // ids
	asked, askedInEnd string // the challenges of the dialer and of the accepter
}

// claim returns what both sides sign after this greeting. accepter is the id of the other side, and
// challenge is its own.
func (g greeting) claim(accepter, challenge string) claim {
	return claim{g.kind, g.from.Cluster, g.from.ID, accepter, g.hello.Challenge, challenge}
}

// by returns the parts that one side signs.
func (c claim) by(side string) []string {
	return []string{"greeting", side, string(c.kind), c.cluster, c.dialer, c.accepter, c.asked, c.askedInEnd}
}

const (
	byDialer   = "dialer"
	byAccepter = "accepter"
)

// sign signs a claim for one side, with the newest key of the dialer's cluster. It returns "" without a key.
func (p *Port) sign(c claim, side string) string { return p.Keys.Get(c.cluster).Sign(c.by(side)...) }

// isSigned reports whether a signature is that of a claim for one side, by a replica that has a key of the cluster.
func (p *Port) isSigned(c claim, side, signature string) bool {
	return p.Keys.Get(c.cluster).Verify(signature, c.by(side)...)
}

// newChallenge returns a random text.
func newChallenge() string { return storage.RandomID() }

// trust is what a replica has shown of itself when a connection with it begins. It decides what follows.
type trust int

const (
	proved     trust = iota // it has proved that it is part of the cluster
	trusted                 // it has not, and need not
	stranger                // any program could say what it says, but it may ask and answer questions
	lacksProof              // it has not, and must: it is refused
)

// trustIn returns the trust in the replica at the other end of a connection. signed says that it
// has signed the claim as a member.
//
// Once every server has the cluster's keys, a proof is due for all that members do. A newcomer has
// none, and only asks and answers questions. It may have old keys, and takes the newest in a call
// without a proof. In an encrypted call the certificate is enough, so that a server that lacks the
// newest keys can get them.
func (p *Port) trustIn(other Peer, kind byte, encrypted, signed bool) trust {
	question := kind == KindCall && (encrypted || p.self.Self().Cluster == "")
	switch {
	case signed:
		return proved
	case !p.demandsProof(other.Cluster):
		return trusted
	case !question && (kind == KindRaft || kind == KindJournal || other.Cluster != "" || p.self.IsServer(other.ID)):
		return lacksProof
	case other.Cluster == "":
		return stranger
	}
	return trusted
}

// demandsProof reports whether every server of the cluster that another replica is part of, or of
// this replica's own one, has the cluster's keys.
func (p *Port) demandsProof(cluster string) bool {
	return p.Keys.Get(cmp.Or(cluster, p.self.Self().Cluster)).Required
}

// DropUnproved closes the connections with replicas that have not proved that they are part of the cluster, although
// they can. It is called when this replica becomes part of a cluster, and when the keys change.
func (p *Port) DropUnproved() {
	if !p.demandsProof("") {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open.CloseIf(func(c *trackedConn) bool { return c.id != "" && !c.proved })
}

// Trusts reports whether a call comes from a member of the cluster, or not every server can prove
// that it is one. ctx is that of the request.
func Trusts(ctx context.Context, p *Port) bool { return !p.demandsProof("") || CallerOf(ctx).Proved }

// MembersOnly returns a handler that refuses callers that have not proved that they are part of the cluster, once every
// server can.
func (p *Port) MembersOnly(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !Trusts(r.Context(), p) {
			http.Error(w, errUnproved.Error(), http.StatusForbidden)
			return
		}
		h(w, r)
	}
}

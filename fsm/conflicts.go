package fsm

import "slices"

// Conflict describes nsqds on several machines that announce the same producer address. Listings
// merge these nsqds into one.
type Conflict struct {
	Producer ProducerKey
	// Claims holds one session for each machine, oldest first.
	Claims []Claim
}

// Claim is one of the sessions that announce the producer address of a Conflict.
type Claim struct {
	Session SessionKey
	Info    ProducerInfo
}

// Conflicts returns the producers that have live sessions from different machines, sorted by
// producer. A session counts only after its first PING, so a reconnect is not a conflict. An nsqd
// that lost power and was restarted on another machine appears as a conflict until its old session
// becomes inactive. Conflicts scans all producers.
func (s *State) Conflicts() []Conflict {
	var found []Conflict
	s.producers.Scan(func(p *producer) bool {
		if len(p.sessions) > 1 {
			if claims := p.claims(); len(claims) > 1 {
				found = append(found, Conflict{p.key, claims})
			}
		}
		return true
	})
	return found
}

// claims returns one session for each machine: the oldest session that is active, fully registered
// and not an orphan.
func (p *producer) claims() []Claim {
	var claims []Claim
	for _, s := range p.sessions {
		c := Claim{s.key, s.info}
		if s.active && s.settled && !s.orphan && !slices.ContainsFunc(claims, c.sameMachine) {
			claims = append(claims, c)
		}
	}
	return claims
}

// sameMachine reports whether two sessions could come from one machine. An nsqd opens only one
// connection per replica. Two sessions at the same replica with different IP addresses therefore
// come from different machines. That holds even if the machines share a hostname, as clones and
// containers do.
func (c Claim) sameMachine(o Claim) bool {
	return c.Info.Hostname == o.Info.Hostname && (c.Session.Replica != o.Session.Replica || c.Info.ip() == o.Info.ip())
}

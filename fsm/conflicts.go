package fsm

import "slices"

// Conflict is a producer that nsqds on several machines claim to be. Listings merge them, and show only one.
type Conflict struct {
	Producer ProducerKey
	Claims   []Claim // one for each machine, oldest first
}

// Claim is a session of an nsqd that claims to be the producer.
type Claim struct {
	Session SessionKey
	Info    ProducerInfo
}

// Conflicts returns the producers with live sessions from different machines, sorted by producer. A session counts
// after its first PING, so a reconnect is no conflict. An nsqd whose machine has lost its power, and that was started
// elsewhere, looks like one until its first session counts as inactive. Conflicts reads all producers.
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

// claims returns the oldest session of each machine that counts.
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

// sameMachine reports whether two sessions may be of one machine. An nsqd has one connection to
// each replica. So two at the same replica, from different IP addresses, are of machines that have
// the same hostname, like clones or containers.
func (c Claim) sameMachine(o Claim) bool {
	return c.Info.Hostname == o.Info.Hostname && (c.Session.Replica != o.Session.Replica || c.Info.ip() == o.Info.ip())
}

package fsm

import (
	"slices"
	"strings"
)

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
	for p := range s.producers.Scan {
		if len(p.sessions) > 1 {
			if claims := p.claims(); len(claims) > 1 {
				found = append(found, Conflict{p.key, claims})
			}
		}
	}
	return found
}

// claims returns one session for each machine: the oldest session that is active, fully registered
// and not an orphan.
func (p *producer) claims() []Claim {
	var live, claims []Claim
	for _, s := range p.sessions {
		if s.active && s.settled && !s.orphan {
			live = append(live, Claim{s.key, s.info})
		}
	}
	for _, c := range live {
		if !slices.ContainsFunc(claims, func(o Claim) bool { return sameMachine(c, o, live) }) {
			claims = append(claims, c)
		}
	}
	return claims
}

// sameMachine reports whether two of a producer's live sessions appear to come from one machine.
//
// Clones and containers share a hostname, so two IP addresses at one replica count as two machines.
// But an nsqd that lists a replica under two names may reach it by two routes. That is assumed if
// the addresses are of different kinds, or if another replica sees only one of them: clones list the
// same replicas.
func sameMachine(a, b Claim, live []Claim) bool {
	if a.Info.Hostname != b.Info.Hostname {
		return false
	}
	x, y := a.Info.ip(), b.Info.ip()
	if a.Session.Replica != b.Session.Replica || x == y || kindOfIP(x) != kindOfIP(y) {
		return true
	}
	sees := func(replica, ip string) bool {
		return slices.ContainsFunc(live, func(c Claim) bool {
			return c.Session.Replica == replica && c.Info.ip() == ip
		})
	}
	return slices.ContainsFunc(live, func(c Claim) bool {
		return sees(c.Session.Replica, x) != sees(c.Session.Replica, y)
	})
}

type ipKind struct{ v6, loopback bool }

func kindOfIP(ip string) ipKind {
	ip = strings.Trim(ip, "[]")
	return ipKind{v6: strings.Contains(ip, ":"), loopback: ip == "::1" || strings.HasPrefix(ip, "127.")}
}

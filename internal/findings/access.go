package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// MaxClockSkew is how much clocks may differ. Certificates and tokens have times, and so have the lines of logs.
	MaxClockSkew = 5 * time.Second
	// RenewBefore is how long before its expiry a long-lived certificate is due for renewal.
	RenewBefore = 30 * 24 * time.Hour
	// renewFraction limits that time to a part of a certificate's lifetime. By default cert-manager
	// renews a certificate when a third is left. deploy/monitoring/rules.yaml uses the same numbers.
	renewFraction = 8
)

// RenewalDue reports whether a certificate should have been renewed by now. from is the start of
// its validity, or zero if that is not known.
func RenewalDue(now, from, until time.Time) bool {
	margin := RenewBefore
	if !from.IsZero() {
		margin = min(margin, until.Sub(from)/renewFraction)
	}
	return until.Sub(now) <= max(margin, 0)
}

// clocks is about clocks that differ from those of most replicas, or that shut others out. It
// corrects Now if the own clock does. It compares them by the wall clock: nothing else differs.
func (j *judge) clocks() {
	ahead := make(map[string]time.Duration) // of this replica's clock, by id
	var all []time.Duration                 // without those that are known to be wrong
	var told []string
	shut, _ := j.untimely()
	for _, m := range j.members {
		if r, known := j.Reports[m.ID]; known && r.ClockMS > 0 {
			ahead[m.ID] = time.UnixMilli(r.ClockMS).Sub(j.Now)
			if !shut[m.ID] {
				all, told = append(all, ahead[m.ID]), append(told, m.Name)
			}
		}
	}
	slices.Sort(all)
	right := time.Duration(0)
	if len(all) > 0 {
		right = all[(len(all)-1)/2]
	}
	f := api.Finding{
		Severity: api.Warning,
		Kind:     ClockSkew,
		Why:      "certificates and tokens begin and end at the wrong time there, and logs cannot be compared",
	}
	var texts []string
	for _, m := range j.members {
		off, known := ahead[m.ID]
		off -= right
		differs := known && off.Abs() > MaxClockSkew
		if !shut[m.ID] && !differs {
			continue
		}
		text := fmt.Sprintf("the clock of %s is wrong", m.Name)
		if differs {
			text = fmt.Sprintf("the clock of %s is %s %s",
				m.Name, lasting(off), map[bool]string{true: "behind", false: "ahead"}[off < 0])
		}
		f.Where, texts = append(f.Where, m.Name), append(texts, text)
		if shut[m.ID] || !m.Alive || m.Health != api.HealthHealthy {
			f.Severity, f.Why = api.Problem,
				"certificates count as ended or not begun, and connections are refused; "+j.effect()
			j.known[m.ID] = true
		}
	}
	if len(f.Where) == 0 {
		return
	}
	f.What = strings.Join(texts, "; ")
	if len(all) == 2 && len(shut) == 0 { // neither is known to be right
		f.Where, f.What = told, fmt.Sprintf("the clocks of %s differ by %s", listed(told), lasting(all[1]-all[0]))
	} else {
		j.Now = j.Now.Add(right)
	}
	f.Do = fmt.Sprintf("on %s: `sudo timedatectl set-ntp true`", listed(f.Where))
	j.add(f)
}

// untimely returns the ids of replicas whose clocks shut others out, and of those whose
// certificates for other replicas have expired, by what replicas refuse.
func (j *judge) untimely() (clocks, certificates map[string]bool) {
	clocks, certificates = make(map[string]bool), make(map[string]bool)
	for _, m := range j.members {
		var expired []string // by the clock of m
		for id, why := range j.Reports[m.ID].Refused {
			switch {
			case why == Expired:
				expired = append(expired, id)
			case why == SeenExpired && m.ClusterTLS.Until.After(j.Now):
				clocks[id] = true
			}
		}
		if len(expired) > 1 && 2*len(expired) >= len(j.members) { // most others
			clocks[m.ID] = true
			continue
		}
		for _, id := range expired {
			certificates[id] = true
		}
	}
	return clocks, certificates
}

// certificates is about certificates that end soon or have ended.
func (j *judge) certificates() {
	type end struct {
		whose, whom string
		m           api.Member
		from, until time.Time
	}
	shut, refused := j.untimely()
	if shut[j.Status.ID] { // it knows no right time
		return
	}
	var ends []end
	for _, m := range j.members {
		until := m.ClusterTLS.Until
		if refused[m.ID] && (until.IsZero() || until.After(j.Now)) { // it has another one since it was last heard
			until = j.Now
		}
		report, responds := j.Reports[m.ID]
		if !responds && !m.Alive && until.After(j.Now) {
			continue // Its lifetime is not known, and it may have been renewed since.
		}
		ends = append(ends, end{m.Name, "other replicas", m, report.ClusterFrom, until})
		if !report.HTTPUntil.Equal(m.ClusterTLS.Until) {
			ends = append(ends, end{m.Name, "clients", m, report.HTTPFrom, report.HTTPUntil})
		}
	}
	slices.SortStableFunc(ends, func(a, b end) int { return a.until.Compare(b.until) })
	var ended, soon []end
	for _, e := range ends {
		switch left := e.until.Sub(j.Now); {
		case e.until.IsZero() || !RenewalDue(j.Now, e.from, e.until):
		case left <= 0:
			ended = append(ended, e)
			j.known[e.m.ID] = j.known[e.m.ID] || e.whom == "other replicas"
		default:
			soon = append(soon, e)
		}
	}
	for _, some := range [][]end{ended, soon} {
		if len(some) == 0 {
			continue
		}
		var texts, names []string
		for _, e := range some {
			texts = append(texts, fmt.Sprintf("that of %s for %s", e.whose, e.whom))
			if !slices.Contains(names, e.whose) {
				names = append(names, e.whose)
			}
		}
		f := api.Finding{
			Severity: api.Problem,
			Kind:     Certificate,
			Where:    names,
			What:     "certificates have expired: " + listed(texts),
			Why:      "new connections are refused; " + j.effect(),
			Do: fmt.Sprintf("copy new ones to %s, which %s by %s; where the CA's key is: `lookupctl tls renew`",
				listed(names), verb(len(names), "loads them", "load them"), verb(len(names), "itself", "themselves")),
		}
		if left := some[0].until.Sub(j.Now); left > 0 {
			f.Severity, f.What = api.Warning, fmt.Sprintf("certificates expire in %s: %s", lasting(left), listed(texts))
			f.Why = "connections will be refused then"
		}
		j.add(f)
	}
}

// strangers is about replicas that answer this one, but do not trust it, because they have other
// keys. The keys of most are right.
func (j *judge) strangers() {
	owners, own, right := make(map[string]int), "", ""
	for _, m := range j.members {
		owners[m.Key]++
		if m.ID == j.Status.ID {
			own = m.Key
		}
	}
	distrusts := func(m api.Member) bool {
		r, said := j.Reports[m.ID]
		// what it says of itself is for those that it trusts
		return said && r.ClockMS == 0 && m.Key != own && m.Key != ""
	}
	if own == "" || !slices.ContainsFunc(j.members, distrusts) {
		return
	}
	for _, m := range j.members {
		if n := owners[m.Key]; m.Key != "" &&
			(n > owners[right] || right == "" || n == owners[right] && m.Name == j.leader) {
			right = m.Key
		}
	}
	var odd []api.Member
	for _, m := range j.members {
		if m.Key != "" && m.Key != right {
			odd = append(odd, m)
			j.known[m.ID] = true
		}
	}
	j.add(j.refused(KeyMismatch, odd))
}

// keys is about replicas that refuse each other, because of their keys or their certificates. It
// blames the one with which most do.
func (j *judge) keys() {
	for _, kind := range []string{KeyMismatch, Certificate} {
		refusals := make(map[string]int)
		for _, m := range j.members {
			for id, why := range j.Reports[m.ID].Refused {
				if why == kind && !j.known[id] && !j.known[m.ID] {
					refusals[id]++
					refusals[m.ID]++
				}
			}
		}
		most := 0
		for _, n := range refusals {
			most = max(most, n)
		}
		var odd []api.Member // of two that only refuse each other, no one knows which is right
		for _, m := range j.members {
			if most > 0 && refusals[m.ID] == most {
				odd = append(odd, m)
			}
		}
		if alone := slices.DeleteFunc(slices.Clone(odd), j.getsOn); len(alone) > 0 {
			odd = alone
		}
		for _, m := range odd {
			j.known[m.ID] = true
		}
		if len(odd) > 0 {
			j.add(j.refused(kind, odd))
		}
	}
	j.shutOut = j.known[j.Status.ID] // all that may be the reason comes before
}

// getsOn reports whether a replica and another one that answers accept each other.
func (j *judge) getsOn(m api.Member) bool {
	own, said := j.Reports[m.ID]
	return said && slices.ContainsFunc(j.members, func(other api.Member) bool {
		r, said := j.Reports[other.ID]
		return other.ID != m.ID && said && other.Alive && own.Refused[other.ID] == "" && r.Refused[m.ID] == ""
	})
}

// refused returns the finding about replicas that others refuse.
func (j *judge) refused(kind string, odd []api.Member) api.Finding {
	var names []string
	renew := odd[0] // not the leader, which has all data
	for _, m := range odd {
		if names = append(names, m.Name); renew.Role == api.RoleLeader {
			renew = m
		}
	}
	f := api.Finding{
		Severity: api.Problem,
		Kind:     kind,
		Where:    names,
		What:     odd[0].Name + " has other keys than the rest of the cluster",
		Why:      "the others refuse its connections; " + j.effect(),
		Do:       j.anew(renew),
	}
	if kind == Certificate {
		f.What = "the certificates of " + odd[0].Name + " and of the others do not fit together"
		f.Do = fmt.Sprintf(
			"give it a certificate of the cluster's CA, or the others the CA of its certificate; on %s, its log says what is wrong: `journalctl -u raftlookupd | grep TLS`", listed(names))
	}
	if len(odd) > 1 {
		f.Why = "they refuse each other's connections; " + j.effect()
		f.What = listed(names) + " have different keys"
		if kind == Certificate {
			f.What = "the certificates of " + listed(names) + " do not fit together"
		}
	}
	return f
}

// links is about connections between living replicas that do not work.
func (j *judge) links() {
	for i, a := range j.members {
		for _, b := range j.members[i+1:] {
			there, back := j.Reports[a.ID].Refused[b.ID] == Partition, j.Reports[b.ID].Refused[a.ID] == Partition
			if !a.Alive || !b.Alive || j.known[a.ID] || j.known[b.ID] || !there && !back {
				continue
			}
			// A TLS handshake needs full-size packets, so with TLS an MTU black hole cuts the whole link.
			const advice = "look for a firewall, a route or a wrong MTU between %s and %s; " +
				"on both: `sudo nft list ruleset`"
			f := api.Finding{
				Severity: api.Problem,
				Kind:     Partition,
				Where:    []string{a.Name, b.Name},
				What:     fmt.Sprintf("%s and %s do not reach each other", a.Name, b.Name),
				Why:      j.effect(),
				Do:       fmt.Sprintf(advice, a.Name, b.Name),
			}
			if there != back {
				if back {
					a, b = b, a
				}
				f.What = fmt.Sprintf("%s does not reach %s", a.Name, b.Name)
			}
			j.add(f)
		}
	}
	for id := range j.Reports { // what follows for a replica without the leader is no finding of its own
		for _, why := range j.Reports[id].Refused {
			j.known[id] = j.known[id] || why == Partition && j.Reports[id].Fault != ""
		}
	}
}

// names is about name servers that do not answer.
func (j *judge) names() {
	var where []string
	for _, m := range j.Status.Members {
		if j.Reports[m.ID].SilentFor > 0 {
			where = append(where, m.Name)
		}
	}
	if len(where) > 0 {
		j.add(api.Finding{
			Severity: api.Warning,
			Kind:     DNSFailure,
			Where:    where,
			What:     "name servers do not answer " + listed(where),
			Why:      "the replicas go on with the addresses that they know, but new replicas, nsqds and consumers may not find each other",
			Do: fmt.Sprintf("repair the name servers, or name others; on %s: `cat /etc/resolv.conf`",
				listed(where)),
		})
	}
}

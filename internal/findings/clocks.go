package findings

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// MaxClockSkew is the largest difference between two clocks that is not reported. Raft does not
// depend on the wall clock, but certificates, tokens and log timestamps do.
const MaxClockSkew = 5 * time.Second

// checkClocks reports clocks that differ from the cluster's median, or that are so far off that
// certificates fail to validate. It also corrects c.Now to the median for the checks that follow.
func (c *checker) checkClocks() {
	wrongClocks, _ := c.blameExpiries()
	c.ownClockIsWrong = wrongClocks[c.Status.ID]
	// offsets holds, by ID, how far each replica's clock is ahead of ours.
	offsets := make(map[string]time.Duration)
	// The median ignores the clocks that are already known to be wrong.
	var plausible []time.Duration
	var plausibleNames []string
	for _, m := range c.members {
		if r := c.Reports[m.ID]; r.ClockMS > 0 {
			offsets[m.ID] = time.UnixMilli(r.ClockMS).Sub(c.Now)
			if !wrongClocks[m.ID] {
				plausible = append(plausible, offsets[m.ID])
				plausibleNames = append(plausibleNames, m.Name)
			}
		}
	}
	slices.Sort(plausible)
	var median time.Duration
	if len(plausible) > 0 {
		median = plausible[(len(plausible)-1)/2]
	}

	f := api.Finding{
		Severity: api.Warning,
		Kind:     diag.ClockSkew,
		Why:      "certificates and tokens expire at the wrong time, and log timestamps do not line up",
	}
	var states, details, unmeasured []string
	for _, m := range c.members {
		offset, known := offsets[m.ID]
		offset -= median
		state := "wrong"
		switch {
		case known && offset > MaxClockSkew:
			state = formatDuration(offset) + " ahead"
		case known && offset < -MaxClockSkew:
			state = formatDuration(offset) + " behind"
		case !wrongClocks[m.ID]:
			continue
		case m.ID != c.Status.ID:
			unmeasured = append(unmeasured, m.Name)
		}
		f.Where = append(f.Where, m.Name)
		states = append(states, state)
		details = append(details, m.Name+" is "+state)
		if wrongClocks[m.ID] || !m.Alive || m.Health != api.HealthHealthy {
			f.Severity = api.Problem
			f.Why = "valid certificates appear expired or not yet valid, so connections are rejected; " + c.impact()
			c.explained[m.ID] = true
		}
	}
	switch len(f.Where) {
	case 0:
		return
	case 1:
		f.What = "the clock on " + diag.Replica + " is " + states[0]
	default:
		f.What = "the clocks on " + diag.Replica + " are wrong: " + strings.Join(details, "; ")
	}
	if len(plausible) == 2 && len(wrongClocks) == 0 {
		// With only two clocks, there is no telling which one is right.
		f.Where = plausibleNames
		f.What = "the clocks on " + diag.Replica + " differ by " + formatDuration(plausible[1]-plausible[0])
	} else {
		c.Now = c.Now.Add(median)
	}
	f.Do = fmt.Sprintf("enable NTP on %s: `sudo timedatectl set-ntp true`", joinNames(f.Where))
	if len(unmeasured) > 0 { // The only evidence is that they reject valid certificates as expired.
		f.What += ", or a CA file has expired"
		f.Do += "; if the time is right, install the current CA file on " + joinNames(unmeasured) +
			" (-cluster-tls-ca)"
	}
	c.add(f)
}

// blameExpiries examines the connections that were rejected because of an expired certificate. For
// each, it decides whether a clock is wrong or the certificate really has expired. Both results are
// sets of replica IDs.
func (c *checker) blameExpiries() (wrongClocks, expiredCertificates map[string]bool) {
	wrongClocks = make(map[string]bool)
	expiredCertificates = make(map[string]bool)
	for _, m := range c.members {
		if c.hasExpiredCA(m.ID) {
			continue
		}
		var rejected []string
		precedesOwn := c.Reports[m.ID].ClusterFrom.After(c.clockOf(m.ID))
		for id, reason := range c.Reports[m.ID].ConnectFailures {
			switch {
			case reason == diag.Expired:
				rejected = append(rejected, id)
			case reason == diag.SeenExpired && m.ClusterTLS.Until.After(c.Now) && !precedesOwn && !c.hasExpiredCA(id):
				wrongClocks[id] = true
			}
		}
		// Rejecting most certificates does not prove a wrong clock, because they may have expired together.
		rejectsMost := len(rejected) > 1 && 2*len(rejected) >= len(c.members)
		if rejectsMost && (precedesOwn || slices.ContainsFunc(rejected, c.hasValidCertificate)) {
			wrongClocks[m.ID] = true
			continue
		}
		for _, id := range rejected {
			expiredCertificates[id] = true
		}
	}
	return wrongClocks, expiredCertificates
}

// hasValidCertificate reports whether a replica's last known cluster certificate is valid by that
// replica's own clock.
func (c *checker) hasValidCertificate(id string) bool {
	return slices.ContainsFunc(c.members, func(m api.Member) bool {
		return m.ID == id && m.ClusterTLS.Until.After(c.clockOf(id))
	})
}

// hasExpiredCA reports whether a CA of a replica's last known cluster certificate has expired. Such a
// replica also rejects the valid certificates from that CA as expired.
func (c *checker) hasExpiredCA(id string) bool {
	return slices.ContainsFunc(c.members, func(m api.Member) bool {
		return m.ID == id && m.ClusterTLS.ExpiringCA != "" && !m.ClusterTLS.Until.After(c.Now)
	})
}

// clockOf returns the time on a replica's clock, or c.Now if the replica has never reported it.
func (c *checker) clockOf(id string) time.Time {
	if ms := cmp.Or(c.Reports[id].ClockMS, c.LastReports[id].ClockMS); ms > 0 {
		return time.UnixMilli(ms)
	}
	return c.Now
}

package findings

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// Link is a connection from one voter to another, as the first has measured it.
type Link struct {
	From, To  string        // names
	RoundTrip time.Duration // of a message and its answer
	Timeout   time.Duration // the -raft-timeout of From
	Needed    time.Duration // the -raft-timeout that the round trip needs; 0 if any will do
}

func (j *judge) voters() {
	if slices.ContainsFunc(j.members, func(m api.Member) bool { return m.Role == api.RoleJoining }) {
		return // it will vote soon
	}
	if left := j.Status.Replaces; len(left) > 0 {
		j.add(api.Finding{
			Severity: api.Note,
			Kind:     Voters,
			What: fmt.Sprintf("a migration is in progress: %s left to replace (%s)",
				Count(len(left), "nsqlookupd"), listed(left)),
			Why: "the cluster reaches its full number of voters when the last nsqlookupd is replaced",
			Do:  "continue with the next machine, as docs/migrating.md describes",
		})
		return
	}
	n := j.voting.Voters // one replica alone is what many had with nsqlookupd; the summary says it
	if f, wrong := NumberOfVoters(n); wrong && n > 1 {
		if seed := j.Status.Addresses.Gossip; seed != "" {
			f.Do += fmt.Sprintf("; on another machine: `raftlookupd -join %s`", seed)
		}
		j.add(f)
	}
}

// NumberOfVoters returns a finding unless a cluster has three, five or another odd number of voters.
func NumberOfVoters(n int) (f api.Finding, wrong bool) {
	f = api.Finding{Severity: api.Warning, Kind: Voters, Do: "add a replica"}
	switch {
	case n == 1:
		f.What, f.Why, f.Do = "there is only one voter", "when it is down, nothing can be changed or looked up",
			"add two replicas"
	case n > 0 && n%2 == 0:
		f.What = fmt.Sprintf("%d replicas vote, an even number", n)
		f.Why = fmt.Sprintf("changes need %d of them, so the cluster survives the loss of %d, as it would with %d",
			n/2+1, n-n/2-1, n-1)
		if n == 2 {
			f.Why = "changes need both, so they stop when either one fails"
		}
	default:
		return f, false
	}
	return f, true
}

func (j *judge) versions() {
	by := map[string][]string{}
	for _, m := range j.members {
		if m.Version != "" {
			by[m.Version] = append(by[m.Version], m.Name)
		}
	}
	if len(by) < 2 {
		return
	}
	newest := slices.MaxFunc(sorted(by), compareVersions)
	var texts, where []string
	for _, version := range sorted(by) {
		texts = append(texts, version+" on "+listed(by[version]))
		if version != newest {
			where = append(where, by[version]...)
		}
	}
	slices.Sort(where)
	j.add(api.Finding{
		Severity: api.Warning,
		Kind:     Versions,
		Where:    where,
		What:     "the replicas run different versions: " + strings.Join(texts, "; "),
		Why:      "new features wait until all have the newest",
		Do: fmt.Sprintf("install %s on %s, one after another; before each restart, on %s: `lookupctl can-restart %s`",
			newest, listed(where), by[newest][0], Quote(where[0])),
	})
}

func sorted(by map[string][]string) []string {
	var all []string
	for key := range by {
		all = append(all, key)
	}
	slices.Sort(all)
	return all
}

// compareVersions compares the numbers of two versions.
func compareVersions(a, b string) int {
	numbers := func(v string) (n [3]int) {
		_, _ = fmt.Sscanf(strings.TrimPrefix(v, "v"), "%d.%d.%d", &n[0], &n[1], &n[2])
		return n
	}
	x, y := numbers(a), numbers(b)
	return cmp.Or(slices.Compare(x[:], y[:]), strings.Compare(a, b))
}

// addresses is about replicas that announce an address at which others cannot reach them, or the same one.
func (j *judge) addresses() {
	oneMachine := !slices.ContainsFunc(j.members, func(m api.Member) bool {
		return m.Addresses.Cluster != "" && !hostaddr.IsLoopback(m.Addresses.Cluster)
	})
	owner := map[string]string{}
	for _, m := range j.members {
		for _, a := range []struct{ address, whom, flag string }{
			{m.Addresses.HTTP, "nsqds, which ask there for the channels of new topics,", "-broadcast-address"},
			{m.Addresses.Cluster, "the other replicas", "-cluster-advertise-address"},
			{m.Addresses.Gossip, "the other replicas", "-gossip-advertise-address"},
		} {
			host, _, err := net.SplitHostPort(a.address)
			if err != nil {
				continue // not known
			}
			f := api.Finding{
				Severity: api.Problem,
				Kind:     Address,
				Where:    []string{m.Name},
				Do: fmt.Sprintf("start %s with a name or an address that the others reach: `%s NAME`",
					m.Name, a.flag),
			}
			if fault := hostaddr.Fault(host); fault != "" && (!oneMachine || !hostaddr.IsLoopback(host)) {
				f.What, f.Why = fmt.Sprintf("%s announces the address %s: %s", m.Name, a.address, fault),
					a.whom+" cannot reach it"
				j.add(f)
			} else if other := owner[a.address]; other != "" && other != m.Name && !j.isSharedName(a.address) {
				f.Where = []string{other, m.Name}
				f.What, f.Why = fmt.Sprintf("%s and %s announce the same address, %s", other, m.Name, a.address),
					a.whom+" reach only one of them"
				j.add(f)
			}
			owner[a.address] = m.Name
		}
	}
}

// isSharedName reports whether an address that several replicas announce is that of a load balancer
// or Service for clients. It is not if replicas also use it among themselves, or if its host is the
// machine of just one of them, as after copying a configuration file.
func (j *judge) isSharedName(address string) bool {
	owners := 0
	for _, m := range j.members {
		if m.Addresses.Cluster == address || m.Addresses.Gossip == address {
			return false
		}
		if hostaddr.HostOf(m.Addresses.Cluster) == hostaddr.HostOf(address) {
			owners++
		}
	}
	return owners != 1 || hostaddr.IsLoopback(address)
}

// shortTimeout adds one finding for all links, because all replicas should have the same
// -raft-timeout. That of a replica that has not told it counts as too short.
func (j *judge) shortTimeout() {
	if len(j.Links) == 0 {
		return
	}
	longest := slices.MaxFunc(j.Links, func(a, b Link) int { return cmp.Compare(a.RoundTrip, b.RoundTrip) })
	timeouts := make(map[string]time.Duration)
	for _, l := range j.Links {
		timeouts[l.To] = 0
	}
	for _, l := range j.Links {
		timeouts[l.From] = l.Timeout
	}
	var short []string
	for name, timeout := range timeouts {
		if timeout < longest.Needed {
			short = append(short, name)
		}
	}
	if len(short) == 0 {
		return
	}
	slices.Sort(short)
	j.add(api.Finding{
		Severity: api.Warning,
		Kind:     ShortTimeout,
		Where:    short,
		What: fmt.Sprintf("-raft-timeout is too short: a round trip from %s to %s takes %s",
			longest.From, longest.To, longest.RoundTrip),
		Why: "heartbeats and votes come too late, so the leader changes for no reason, or none is elected",
		Do: fmt.Sprintf("start %s with this flag, one after another: `-raft-timeout %s`",
			strings.Join(short, ", "), longest.Needed),
	})
}

func (j *judge) forgetful() {
	for _, m := range j.Status.Members {
		if j.Reports[m.ID].Temporary {
			j.add(api.Finding{
				Severity: api.Warning,
				Kind:     TempDataPath,
				Where:    []string{m.Name},
				What: m.Name +
					" keeps its data in a temporary folder, because it was given no -data-path and found no other place",
				Why: "a restart forgets everything that no nsqd registers again: topics and channels made over HTTP, and tombstones",
				Do: fmt.Sprintf(
					"start %s with a folder that its user can write: `-data-path /var/lib/raftlookupd`", m.Name),
			})
		}
	}
}

func (j *judge) closedPorts() {
	if j.Closed == "" {
		return
	}
	j.add(api.Finding{
		Severity: api.Warning,
		Kind:     ClosedPorts,
		Where:    []string{j.Status.Name},
		What: fmt.Sprintf("no other replica can join %s, because it cannot use a port for replicas: %s",
			j.Status.Name, j.Closed),
		Why: "it serves alone, so lookups end when it does",
		Do: fmt.Sprintf(
			"if it is to have others, start %s with ports that are free: `-cluster-address 0.0.0.0:5162 -gossip-address 0.0.0.0:5163`", j.Status.Name),
	})
}

// portOf returns the port of an address, or the usual one if that is not known.
func portOf(address, usual string) string {
	if _, port, err := net.SplitHostPort(address); err == nil {
		return port
	}
	return usual
}

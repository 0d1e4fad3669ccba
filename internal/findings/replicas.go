package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// electing is how long a cluster may be without a leader before that is a finding.
	electing = 3 * time.Second
	// joining is how long a new replica may take to become part of a cluster.
	joining = 5 * time.Second
	// starting is how long a replica may take to catch up after its start.
	starting = 15 * time.Second
	// stuckFor is how long changes may wait for a majority.
	stuckFor = 10 * time.Second
)

// noCluster is about a replica that is part of no cluster, or has got nothing of its log.
func (j *judge) noCluster() {
	s := &j.Status
	if up := j.Reports[s.ID].UptimeMS; up > 0 && up < joining.Milliseconds() {
		return
	}
	f := api.Finding{
		Severity: api.Problem,
		Kind:     NoCluster,
		Where:    []string{s.Name},
		What:     s.Name + " is part of no cluster",
		Why:      "it answers no lookups, and takes no nsqds",
		Do:       "once it has what it waits for, it goes on by itself; to make it join a cluster that exists, with the address of one of its replicas: `lookupctl join ADDRESS`",
	}
	if s.WaitingFor != "" {
		f.What += ": " + s.WaitingFor
		if j.Reports[s.ID].Fault == NoCluster {
			f.Do = "waiting does not help: correct what its cluster names, and start it again; there, if systemd runs it: `sudo systemctl restart raftlookupd`"
		}
	} else if s.ClusterID != "" {
		f.What, f.Do = unheard(s.Name),
			"once a leader reaches it, it goes on by itself; on another replica, this says what keeps it: `lookupctl doctor`"
	} else if s.Reason != "" {
		f.What += ": it " + s.Reason
	}
	if others := j.leaderlessCluster(); s.ClusterID == "" && len(others) > 0 {
		f.Why += fmt.Sprintf("; the cluster of %s has no leader that could admit it", listed(others))
		f.Do = "start that cluster's other voters; if a majority of them lost their data, " + recoverAdvice
	}
	j.add(f)
}

// outsiders is about replicas that this cluster refuses, and about those of another cluster that gossip reports.
func (j *judge) outsiders() {
	var foreign []string
	strays := j.strays()
	for _, m := range j.Status.Members {
		switch {
		case m.Role != api.RoleNone || slices.ContainsFunc(strays, func(s Stray) bool { return s.Name == m.Name }):
		case m.Health == api.HealthOtherCluster:
			foreign = append(foreign, m.Name)
		case m.Alive && j.Reports[m.ID].Fault == NoCluster:
			j.add(api.Finding{
				Severity: api.Warning,
				Kind:     NoCluster,
				Where:    []string{m.Name},
				What:     fmt.Sprintf("%s at %s is to join, but is refused", m.Name, m.Addresses.HTTP),
				Why:      "it answers no lookups, and takes no nsqds",
				Do:       "correct what its own status page and its log name, and start it again",
			})
		}
	}
	switch s := &j.Status; {
	case len(foreign) == 0 || j.leader == "": // See checkSplitBrain.
	case s.WaitingFor != "" && s.Leader == s.Name: // it is alone, though -join names others
		do := "here, with the address of the replica that has your topics: `lookupctl join ADDRESS`"
		if s.Registry.Topics+s.Registry.Producers > 0 { // it does not join another one then
			do = "if it has your topics, have the others join it; otherwise " +
				j.anew(api.Member{ID: s.ID, Name: s.Name})
		}
		j.add(api.Finding{
			Severity: api.Problem,
			Kind:     NoCluster,
			Where:    []string{s.Name},
			What:     fmt.Sprintf("%s is a cluster of its own, without %s", s.Name, listed(foreign)),
			Why:      "each cluster lists only its own nsqds and topics; perhaps they were started before they had -join",
			Do:       do,
		})
	default:
		// An unrelated cluster may simply have inherited the IP address of a replica that is gone.
		n := len(foreign)
		j.add(api.Finding{
			Severity: api.Note,
			Kind:     NoCluster,
			Where:    foreign,
			What:     fmt.Sprintf("%s %s part of another cluster: -join leads there", listed(foreign), are(n)),
			Why:      "the clusters stay separate, but a new replica with the same -join may join the wrong one",
			Do: fmt.Sprintf("if %s to join this one, %s status page says how; otherwise remove %s from -join",
				verb(n, "it is", "they are"), verb(n, "its", "their"), verb(n, "it", "them")),
		})
	}
}

// unheard says that a replica knows its cluster, but has got nothing of its log.
func unheard(name string) string { return name + " has heard no leader of its cluster yet" }

// down is about replicas that no other one reaches.
func (j *judge) down() {
	var voters, others []api.Member
	for _, m := range j.members {
		switch {
		case m.Alive || j.known[m.ID] || j.shutOut && j.Reports[j.Status.ID].Refused[m.ID] != "":
		case votes(m):
			voters = append(voters, m)
		default:
			others = append(others, m)
		}
	}
	j.addDown(api.Problem, voters)
	j.addDown(api.Warning, others)
}

func (j *judge) addDown(severity api.Severity, down []api.Member) {
	if len(down) == 0 {
		return
	}
	var names, do []string
	longest := int64(0)
	silent := false
	for _, m := range down {
		j.known[m.ID] = true
		names, longest, silent = append(names, m.Name), max(longest, m.GoneMS), silent ||
			m.Health != api.HealthGone || j.Reports[j.Status.ID].Refused[m.ID] != ""
	}
	f := api.Finding{
		Severity: severity,
		Kind:     Down,
		Where:    names,
		What:     fmt.Sprintf("%s %s down", listed(names), are(len(names))),
		Why:      j.effect(),
	}
	if silent {
		f.What = listed(names) + " " + verb(len(names), "does", "do") + " not answer"
		f.Why = verb(len(names), "it", "they") + " may be down, paused, or cut off; " + f.Why
	}
	if severity == api.Warning {
		f.Why = verb(len(names), "it does", "they do") + " not vote, so changes go on"
	}
	if longest > 0 {
		f.Since = j.Now.Add(-time.Duration(longest) * time.Millisecond).Truncate(time.Second)
	}
	do = append(do, fmt.Sprintf("on %s, if systemd runs it there: `sudo systemctl restart raftlookupd`", listed(names)))
	if j.leader != "" { // otherwise nothing can be removed
		for _, m := range down {
			do = append(do, fmt.Sprintf("only if %s never comes back: `lookupctl remove %s`", m.Name, Quote(m.Name)))
		}
	} else if j.voting.Able < j.voting.Needed {
		do = append(do, "if too many disks are lost or came back empty, restarting does not help, "+
			"and you must recover one surviving replica: `raftlookupd recover -help`")
	}
	f.Do = strings.Join(do, "; ")
	j.add(f)
}

func verb(n int, one, several string) string {
	if n == 1 {
		return one
	}
	return several
}

// unready is about living replicas that give no current answers, for a reason that no other finding tells.
func (j *judge) unready() {
	for _, m := range j.members {
		r := j.Reports[m.ID]
		noLeader := r.Fault == NoLeader && j.leader == "" // the finding about the cluster says so
		unheard := m.Health == api.HealthNotInGossip && j.shutOut
		if !m.Alive || m.Health == api.HealthHealthy || m.Health == "" || j.known[m.ID] || noLeader || j.isYoung(m) || unheard {
			continue
		}
		j.known[m.ID] = true
		f := api.Finding{
			Severity: api.Problem,
			Kind:     NotReady,
			Where:    []string{m.Name},
			What:     fmt.Sprintf("%s is not ready: it %s", m.Name, m.Health),
			Why:      "it gives no current answers; " + j.effect(),
			Do:       fmt.Sprintf("on %s, its log says more: `journalctl -u raftlookupd -n 50`", m.Name),
		}
		if m.LookupsFail {
			f.Why = "it rejects every lookup; " + j.effect()
		}
		if m.Health == api.HealthNotInGossip {
			f.Kind, f.What = Partition, "gossip does not reach "+m.Name+", though calls do"
			f.Why = "the others learn late of its faults and of its new addresses"
			f.Do = fmt.Sprintf(
				"let replicas reach port %s by TCP and UDP; on %s, to see what is closed: `sudo nft list ruleset`",
				portOf(m.Addresses.Gossip, "4163"), m.Name)
		}
		j.add(f)
	}
}

// isYoung reports whether a replica may still catch up after its start. One of release 0.2.0 does
// not tell its start, and counts as old.
func (j *judge) isYoung(m api.Member) bool { return j.isYounger(m, starting) }

func (j *judge) isYounger(m api.Member, than time.Duration) bool {
	up := j.Reports[m.ID].UptimeMS
	return up > 0 && up < than.Milliseconds()
}

// leaderless is about a cluster that elects no leader, though enough voters seem to work.
func (j *judge) leaderless() {
	s := &j.Status
	if j.leader != "" || j.shutOut || time.Duration(s.LeaderlessMS)*time.Millisecond < electing ||
		j.voting.Able < j.voting.Needed && len(j.known) > 0 {
		return
	}
	f := api.Finding{
		Severity: api.Problem,
		Kind:     NoLeader,
		Where:    []string{},
		What:     "no leader is elected",
		Since:    j.Now.Add(-time.Duration(s.LeaderlessMS) * time.Millisecond).Truncate(time.Second),
		Why: "changes are stopped, " + lookupState(s) +
			"; perhaps the replicas do not reach each other's cluster ports",
		Do: "to see what each replica says: `lookupctl members`; on each of them: `journalctl -u raftlookupd -n 50`",
	}
	if s.WaitingFor != "" {
		f.What += ": " + s.WaitingFor
	}
	j.add(f)
}

// stuck is about replicas whose changes are not committed though there is a leader, and about
// lookups that include them.
func (j *judge) stuck() {
	for _, m := range j.members {
		r := j.Reports[m.ID]
		if r.Overlay {
			j.add(api.Finding{
				Severity: api.Warning,
				Kind:     Overlay,
				Where:    []string{m.Name},
				What:     "lookups at " + m.Name + " include what no majority has committed",
				Why:      "with -without-quorum=overlay it goes on accepting nsqds, so other replicas may answer differently until a majority is back",
				Do:       "bring back the replicas that are down: `lookupctl members`",
			})
		}
		if time.Duration(r.PendingMS)*time.Millisecond >= stuckFor && !r.Overlay && j.leader != "" && !j.known[m.ID] {
			j.add(api.Finding{
				Severity: api.Warning,
				Kind:     Stuck,
				Where:    []string{m.Name},
				What:     "changes of " + m.Name + " are not committed",
				Why:      "what nsqds register there is not listed",
				Do:       fmt.Sprintf("on %s, its log says why: `journalctl -u raftlookupd -n 50`", m.Name),
			})
		}
	}
}

// behind is about replicas that lack many log entries.
func (j *judge) behind() {
	for _, m := range j.members {
		if m.Alive && m.Lag >= FarBehind && !j.known[m.ID] && !j.isYoung(m) {
			j.add(api.Finding{
				Severity: api.Warning,
				Kind:     Behind,
				Where:    []string{m.Name},
				What:     m.Name + " lacks many log entries",
				Why:      "its answers are old, and it cannot replace a lost voter yet",
				Do: fmt.Sprintf(
					"if it does not catch up, its machine, its disk or its network is too slow; on %s: `iostat -x 5`",
					m.Name),
			})
		}
	}
}

// registries is about registries that differ from the leader's.
func (j *judge) registries() {
	for _, m := range j.members {
		if m.Divergences == 0 && j.Reports[m.ID].Fault != Diverged {
			continue
		}
		j.known[m.ID] = true
		j.add(api.Finding{
			Severity: api.Problem,
			Kind:     Diverged,
			Where:    []string{m.Name},
			What:     "the registry of " + m.Name + " differs from the leader's",
			Why:      "its answers are wrong, after an error of its memory or disk, or because of a bug in raftlookupd",
			Do:       j.anew(m),
		})
	}
}

// anew says how a replica throws its data away, and gets it from the others.
func (j *judge) anew(m api.Member) string {
	path := j.Reports[m.ID].DataPath
	if path == "" {
		path = "/var/lib/raftlookupd"
	}
	return fmt.Sprintf(
		"move its data away, and start it again, so that it gets all data from the others; on %s: `sudo sh -c %s`",
		m.Name, Quote(fmt.Sprintf("systemctl stop raftlookupd; mv %s %s; systemctl start raftlookupd", Quote(path), Quote(path+".old"))))
}

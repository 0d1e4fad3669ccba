package findings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// backSoon is how long an nsqd may be away before that is a finding. A restart takes a second or two.
	backSoon = 3 * time.Second
	// registering is how long nsqds may take to find replicas that have just started.
	registering = 30 * time.Second
	// GoneFor is how long an nsqd that went is remembered, if it was the last one with a topic.
	GoneFor = 24 * time.Hour
	// GoneBriefly is how long others are.
	GoneBriefly = time.Hour
	// mostTopics is the number of topics that a finding names.
	mostTopics = 10
	// mostNsqds is the number of nsqds that get a finding of their own for the same fault.
	mostNsqds = 10
	// mostCommands is the number of commands of one kind that a finding offers.
	mostCommands = 3
)

// Registry is what the registry says about nsqds and topics that may need somebody.
type Registry struct {
	Gone      []GoneNsqd // newest first
	MoreGone  bool       // others may have gone, because the history is full
	Idle      []string   // topics with channels that no nsqd has, by name
	Unheld    []UnheldChannel
	Addresses []WrongNsqd
	Unused    []string // names of replicas without any nsqd for a while, though nsqds are connected to several others
}

// GoneNsqd is an nsqd that is not connected any more, and was not drained before it went.
type GoneNsqd struct {
	Name   string // broadcast_address:tcp_port
	At     time.Time
	Topics []string // that no nsqd has since then, and that have channels
}

// WrongNsqd is an nsqd that announces an address at which consumers do not find it.
type WrongNsqd struct {
	Name  string // broadcast_address:tcp_port
	Host  string // name of its machine
	Fault string
}

// MentionsNsqds reports whether a finding may name nsqds, clients or files. A client with access to
// only some topics sees such a finding only if it is about those topics.
func MentionsNsqds(f api.Finding) bool {
	return slices.Contains([]string{NsqdGone, NsqdAddress, TLSHandshakes, RepeatedErrors, RestartBlocked}, f.Kind)
}

func (j *judge) goneNsqds() {
	var names, texts, idle []string
	var since time.Time
	lastCopies := 0 // nsqds that were the last ones with a topic
	for _, n := range j.Registry.Gone {
		if j.Now.Sub(n.At) < backSoon {
			continue
		}
		names, since = append(names, n.Name), n.At
		text := fmt.Sprintf("%s at %s", n.Name, n.At.UTC().Format("15:04:05 UTC"))
		if len(n.Topics) > 0 { // the first are named, and these matter most
			texts = slices.Insert(texts, lastCopies, text)
			lastCopies++
		} else {
			texts = append(texts, text)
		}
		idle = append(idle, n.Topics...)
	}
	if len(names) == 0 {
		return
	}
	var retire []string
	for _, name := range names[:min(len(names), mostCommands)] {
		retire = append(retire, "`lookupctl drain "+Quote(name)+"`")
	}
	them := verb(len(names), "it", "them")
	f := api.Finding{
		Severity: api.Warning,
		Kind:     NsqdGone,
		Since:    since,
		What:     fmt.Sprintf("%s went, and did not come back: %s", Count(len(names), "nsqd"), listed(texts)),
		Why:      "messages on their disks wait until they are back, and no lookupd can know how many",
		Do: fmt.Sprintf("start %s again; on that machine, if systemd runs it there: `sudo systemctl start nsqd`; "+
			"if you stopped %[1]s on purpose, retire %[1]s: %s", them, strings.Join(retire, "; ")),
	}
	if j.Registry.MoreGone {
		f.What = "at least " + f.What
	}
	if len(idle) > 0 {
		slices.Sort(idle)
		idle = slices.Compact(idle)
		f.Severity, f.Topics = api.Problem, idle
		f.Why = fmt.Sprintf("no nsqd has the %s %s now; %s", verb(len(idle), "topic", "topics"), some(idle), f.Why)
	}
	j.add(f)
}

// some returns the first topics of a list.
func some(topics []string) string {
	if len(topics) > mostTopics {
		return fmt.Sprintf("%s and %d more", strings.Join(topics[:mostTopics], ", "), len(topics)-mostTopics)
	}
	return listed(topics)
}

func (j *judge) nsqdAddresses() {
	for _, n := range j.Registry.Addresses[:min(len(j.Registry.Addresses), mostNsqds)] {
		j.add(api.Finding{
			Severity: api.Problem,
			Kind:     NsqdAddress,
			What: fmt.Sprintf("the nsqd %s on %s announces an address that leads nowhere: %s",
				n.Name, n.Host, n.Fault),
			Why: "consumers cannot connect to it, so its messages stay there",
			Do:  "start it with a name or an address that consumers reach: `nsqd -broadcast-address NAME …`",
		})
	}
	conflicts := j.Status.Registry.Conflicts
	for _, c := range conflicts[:min(len(conflicts), mostNsqds)] {
		var hosts, where []string
		for _, claim := range c.Claims {
			where = append(where, claim.Replica)
			hosts = append(hosts, fmt.Sprintf("%s (%s, at %s)", claim.Hostname, claim.RemoteAddress, claim.Replica))
		}
		slices.Sort(where)
		j.add(api.Finding{
			Severity: api.Warning,
			Kind:     NsqdAddress,
			Where:    slices.Compact(where),
			What: fmt.Sprintf("nsqds on several machines announce the same address %s: %s",
				c.Producer, listed(hosts)),
			Why: "consumers find only one of them, so messages of the others stay there",
			Do:  "if one has just moved, wait for a minute; otherwise give each of them an address of its own: `nsqd -broadcast-address NAME …`",
		})
	}
}

func (j *judge) channels() {
	for _, m := range j.members {
		n := j.Reports[m.ID].Lacking
		if n == 0 {
			continue
		}
		f := api.Finding{
			Severity: api.Problem,
			Kind:     NsqdChannels,
			Where:    []string{m.Name},
			What:     fmt.Sprintf("%s did not get the channels of a new topic from %s", Count(n, "nsqd"), m.Name),
			Why:      "messages may be lost that consumers of these channels want",
			Do: fmt.Sprintf("on %s, its log names them, and says why: `journalctl -u raftlookupd | grep channels`",
				m.Name),
		}
		if m.ClientTLS.Required && m.ClientTLS.CertificateRequired {
			f.What += fmt.Sprintf(": %s redirected to HTTPS", verb(n, "it was", "they were"))
			f.Do = "nsqd cannot present the client certificate that -tls-client-auth-policy requires; " +
				"use -auth-file instead of the policy, or restart " + m.Name + " with: `-tls-required=false`"
		}
		j.add(f)
	}
}

func (j *judge) notEnrolled() {
	for _, name := range j.Registry.Unused {
		i := slices.IndexFunc(j.members, func(m api.Member) bool { return m.Name == name })
		if i < 0 || !j.members[i].Alive || j.known[j.members[i].ID] {
			continue
		}
		j.add(api.Finding{
			Severity: api.Warning,
			Kind:     NotEnrolled,
			Where:    []string{name},
			What:     "no nsqd is connected to " + name + ", though they are to other replicas",
			Why:      "their lists of lookupds lack it, and may still have replicas that were removed; when the others fail, the nsqds are not listed",
			Do:       "to give all nsqds the present list: `lookupctl enroll --all`",
		})
	}
}

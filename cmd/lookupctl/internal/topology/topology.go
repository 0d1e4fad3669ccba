// Package topology compares the topics and channels declared in a file with those in a registry. It
// does no I/O.
package topology

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/tomltext"
)

// Topics maps each topic to its channels.
type Topics map[string][]string

// IsEphemeral reports whether a topic or channel exists only while it is in use.
func IsEphemeral(name string) bool { return strings.HasSuffix(name, "#ephemeral") }

var validName = regexp.MustCompile(`^[.a-zA-Z0-9_-]{1,64}$`).MatchString

// IsValidName reports whether NSQ accepts the name of a topic or channel.
func IsValidName(name string) bool {
	return len(name) <= 64 && validName(strings.TrimSuffix(name, "#ephemeral"))
}

// document is the structure of a topics file.
type document struct {
	Topics map[string]any `toml:"topics"`
}

// Parse parses a TOML document with a [topics] table. The error lists every mistake in the
// document.
func Parse(text string) (Topics, error) {
	var file document
	meta, err := tomltext.Decode(text, &file)
	if err != nil {
		return nil, err
	}
	found := tomltext.Problems{Text: text}
	found.AddCaseClashes(meta, 0)
	for _, key := range meta.Undecoded() {
		// The keys under [topics] are checked below.
		if key[0] != "topics" {
			found.Add(key, "unknown key %s; topics belong under [topics]", key)
		}
	}
	// The file may be truncated, and --prune would then delete everything.
	if file.Topics == nil {
		found.Add(nil, "missing [topics] table")
	}
	topics := Topics{}
	for _, name := range slices.Sorted(maps.Keys(file.Topics)) {
		add := func(format string, args ...any) { found.Add([]string{"topics", name}, format, args...) }
		checkName(add, "topic", name)
		list, isList := file.Topics[name].([]any)
		if _, isTable := file.Topics[name].(map[string]any); isTable {
			add("topic %s: quote names that contain dots, such as \"%s.x\"", name, name)
		} else if !isList {
			add("topic %s: the value must be a list of channels, such as [\"archive\"] or []", name)
		}
		channels := []string{}
		for _, item := range list {
			channel, isText := item.(string)
			if !isText {
				add("topic %s: channel %v must be a string", name, item)
				continue
			}
			checkName(add, "channel", channel)
			channels = append(channels, channel)
		}
		slices.Sort(channels)
		topics[name] = slices.Compact(channels)
	}
	if err := found.Err(); err != nil {
		return nil, err
	}
	return topics, nil
}

func checkName(add func(string, ...any), kind, name string) {
	if IsEphemeral(name) {
		add("%s %s is ephemeral and cannot be declared", kind, name)
	} else if !validName(name) {
		add("%s %q: names must be 1 to 64 characters from . _ - a-z A-Z 0-9", kind, name)
	}
}

// Lasting returns a copy of the topics that omits ephemeral topics and channels. The channels are
// sorted.
func (t Topics) Lasting() Topics {
	lasting := Topics{}
	for name, channels := range t {
		if !IsEphemeral(name) {
			lasting[name] = slices.DeleteFunc(append([]string{}, channels...), IsEphemeral)
			slices.Sort(lasting[name])
		}
	}
	return lasting
}

// String formats the topics as a document that Parse accepts.
func (t Topics) String() string {
	var b strings.Builder
	b.WriteString("[topics]\n")
	for _, name := range slices.Sorted(maps.Keys(t)) {
		key := name
		if strings.Contains(name, ".") {
			key = fmt.Sprintf("%q", name)
		}
		quoted := make([]string, len(t[name]))
		for i, c := range t[name] {
			quoted[i] = fmt.Sprintf("%q", c)
		}
		fmt.Fprintf(&b, "%s = [%s]\n", key, strings.Join(quoted, ", "))
	}
	return b.String()
}

// These are the values of Change.Action.
const (
	Create     = "create"
	Declare    = "declare" // on every nsqd, but not declared, or suspended
	Delete     = "delete"
	Undeclared = "undeclared" // not in the file, and kept because Prune is off
	// not in the file, but kept because the topic or channel still exists on an nsqd
	Held = "held"
)

// Change is a difference between a file and a registry.
type Change struct {
	Action  string `json:"action"`
	Topic   string `json:"topic"`
	Channel string `json:"channel"` // "" for the topic itself
	// If Action is Create, Nsqds lists the nsqds that lack the channel. If Action is Held, Nsqds
	// lists the nsqds that have the topic or channel.
	Nsqds []string `json:"nsqds"`
}

// String formats the change as one line of a plan.
func (c Change) String() string {
	name, nsqds := api.RegistryName{Topic: c.Topic, Channel: c.Channel}.String(), strings.Join(c.Nsqds, ", ")
	switch {
	case c.Action == Create && nsqds != "":
		return "+ " + name + ", also on " + nsqds
	case c.Action == Create:
		return "+ " + name
	case c.Action == Declare:
		return "~ " + name + " exists, and needs to be declared"
	case c.Action == Delete:
		return "- " + name
	case c.Action == Held:
		return "! " + name + " is not in the file, but exists on " + nsqds
	}
	return "  " + name + " is not in the file"
}

// Plan returns the changes that make the present topics match the declared ones, sorted by topic. Neither
// may contain ephemeral topics or channels. With prune, it deletes what is not declared, unless isHeld
// reports that an nsqd has it. The channel is "" for a topic itself.
func Plan(declared, present Topics, prune bool, isHeld func(topic, channel string) bool) []Change {
	changes := []Change{}
	superfluous := func(topic, channel string) {
		action := Undeclared
		if prune && isHeld(topic, channel) {
			action = Held // Deleting it would be futile, because the nsqd would register it again.
		} else if prune {
			action = Delete
		}
		changes = append(changes, Change{action, topic, channel, []string{}})
	}
	all := maps.Clone(present)
	maps.Copy(all, declared)
	for _, topic := range slices.Sorted(maps.Keys(all)) {
		wanted, isWanted := declared[topic]
		there, isThere := present[topic]
		if !isWanted {
			superfluous(topic, "")
			continue
		}
		if !isThere {
			changes = append(changes, Change{Create, topic, "", []string{}})
		}
		for _, channel := range Without(wanted, there) {
			changes = append(changes, Change{Create, topic, channel, []string{}})
		}
		for _, channel := range Without(there, wanted) {
			superfluous(topic, channel)
		}
	}
	return changes
}

// Without returns the names that are not among the omitted ones.
func Without(names, omitted []string) []string {
	isOmitted := SetOf(omitted)
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return isOmitted[name] })
}

// SetOf returns the names as a set.
func SetOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

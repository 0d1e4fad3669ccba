// Package topology compares the topics and channels that a file declares with those of a registry.
// It is pure: it neither reads files nor sends requests.
package topology

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/files/tomltext"
)

// Topics has the channels of each topic.
type Topics map[string][]string

const ephemeral = "#ephemeral"

var validName = regexp.MustCompile(`^[.a-zA-Z0-9_-]{1,64}$`).MatchString

// Parse reads a file with a table [topics]. It returns one error for all mistakes.
func Parse(text string) (Topics, error) {
	var file struct {
		Topics map[string]any `toml:"topics"`
	}
	meta, err := tomltext.Decode(text, &file)
	if err != nil {
		return nil, err
	}
	found := tomltext.Problems{Text: text}
	for _, key := range meta.Undecoded() {
		if key[0] != "topics" { // what is below it is checked by its type
			found.Add(key, "there is no key %s: topics stand below [topics]", key)
		}
	}
	if file.Topics == nil { // perhaps the file is cut off; with --prune that would delete everything
		found.Add(nil, "it has no [topics]")
	}
	topics := Topics{}
	for _, name := range slices.Sorted(maps.Keys(file.Topics)) {
		add := func(format string, args ...any) { found.Add([]string{"topics", name}, format, args...) }
		checkName(add, "topic", name)
		list, isList := file.Topics[name].([]any)
		if _, isTable := file.Topics[name].(map[string]any); isTable {
			add("topic %s: put a name with dots in quotes, such as \"%s.x\"", name, name)
		} else if !isList {
			add("topic %s: its value must be the list of its channels, such as [\"archive\"] or []", name)
		}
		channels := []string{}
		for _, item := range list {
			channel, isText := item.(string)
			if !isText {
				add("topic %s: the channel %v must be a text", name, item)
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
	if strings.HasSuffix(name, ephemeral) {
		add("%s %s is ephemeral: it comes and goes with its clients, so leave it out", kind, name)
	} else if !validName(name) {
		add("%s %q: a name has 1 to 64 of the characters . _ - a-z A-Z 0-9", kind, name)
	}
}

// Lasting returns the topics and channels that are not ephemeral, sorted.
func (t Topics) Lasting() Topics {
	lasting := Topics{}
	for name, channels := range t {
		if strings.HasSuffix(name, ephemeral) {
			continue
		}
		kept := []string{}
		for _, c := range channels {
			if !strings.HasSuffix(c, ephemeral) {
				kept = append(kept, c)
			}
		}
		slices.Sort(kept)
		lasting[name] = kept
	}
	return lasting
}

// String returns the file that declares the topics.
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

// What happens to a topic or a channel.
const (
	Create     = "create"
	Delete     = "delete"
	Undeclared = "undeclared" // it is not in the file, and stays
	Held       = "held"       // it is not in the file, and stays because nsqds have it
)

// Change is a difference between a file and a registry.
type Change struct {
	Action  string   `json:"action"`
	Topic   string   `json:"topic"`
	Channel string   `json:"channel"` // "" for the topic itself
	Nsqds   []string `json:"nsqds"`   // to create the channel at, or that have what is held
}

// String returns the change for people.
func (c Change) String() string {
	name, nsqds := "topic "+c.Topic, strings.Join(c.Nsqds, ", ")
	if c.Channel != "" {
		name = "channel " + c.Channel + " of topic " + c.Topic
	}
	switch {
	case c.Action == Create && nsqds != "":
		return "+ " + name + ", also at " + nsqds
	case c.Action == Create:
		return "+ " + name
	case c.Action == Delete:
		return "- " + name
	case c.Action == Held:
		return "! " + name + " is not in the file, but at " + nsqds
	}
	return "  " + name + " is not in the file"
}

// Holders returns the nsqds that have a topic, or one of its channels. For a topic, channel is "".
type Holders func(topic, channel string) []string

// Options say what belongs to a plan.
type Options struct {
	Prune bool // deletions
	// SkipNsqds leaves out channels that only nsqds lack. They are part of a plan because an nsqd
	// asks for channels only when it creates a topic.
	SkipNsqds bool
}

// Plan returns the changes that lead from the present topics to the declared ones, by topic and
// channel. Neither may have ephemeral ones.
func Plan(declared, present Topics, holders Holders, o Options) []Change {
	changes := []Change{}
	superfluous := func(topic, channel string) {
		c := Change{Undeclared, topic, channel, []string{}}
		if o.Prune {
			c.Action = Delete
			if c.Nsqds = append(c.Nsqds, holders(topic, channel)...); len(c.Nsqds) > 0 {
				c.Action = Held // an nsqd would register it again
			}
		}
		changes = append(changes, c)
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
		for _, channel := range wanted {
			lacking := []string{}
			if !o.SkipNsqds {
				lacking = holders.lacking(topic, channel)
			}
			if len(lacking) > 0 || !slices.Contains(there, channel) {
				changes = append(changes, Change{Create, topic, channel, lacking})
			}
		}
		for _, channel := range there {
			if !slices.Contains(wanted, channel) {
				superfluous(topic, channel)
			}
		}
	}
	return changes
}

// lacking returns the nsqds that have the topic without the channel.
func (h Holders) lacking(topic, channel string) []string {
	having := h(topic, channel)
	lacking := []string{}
	for _, nsqd := range h(topic, "") {
		if !slices.Contains(having, nsqd) {
			lacking = append(lacking, nsqd)
		}
	}
	return lacking
}

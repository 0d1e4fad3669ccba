package compat

import (
	"fmt"
	"math/rand/v2"
	"net/url"
)

// Random histories draw from few names, so that connections often collide. Two of the producers
// share one node name in /topic/tombstone.
var (
	names         = []string{"t1", "t2", "e1#ephemeral", "e2#ephemeral"}
	channelNames  = []string{"c1", "c2", "x#ephemeral"}
	producerNames = []string{"nsqd-a:4150:4151", "nsqd-b:4150:4151", "nsqd-c:4150:4151",
		"nsqd-d:4150:4151", "nsqd-e:4150:4151", "nsqd-e:5150:4151"}
	nodeNames = []string{"nsqd-a:4151", "nsqd-b:4151", "nsqd-e:4151", "nsqd-x:4151"}
	badLines  = []string{"NONSENSE", "REGISTER", "REGISTER bad!name", "UNREGISTER t1 bad!name", "IDENTIFY"}
)

// generator produces random histories for a player. It avoids tombstones with topic=*, for which
// nsqlookupd's behavior is random.
type generator struct {
	*rand.Rand
	open map[int]bool // open connections, by producer index
}

func newGenerator(seed uint64) *generator {
	return &generator{rand.New(rand.NewPCG(seed, 0)), map[int]bool{}}
}

func (w *generator) history(steps int) []string {
	var lines []string
	for len(lines) < steps {
		lines = append(lines, w.next()...)
	}
	return lines
}

// next returns the next step, or two steps if a connection has to be opened.
func (w *generator) next() []string {
	conn := w.IntN(len(producerNames))
	name := connName(conn)
	if !w.open[conn] {
		w.open[conn] = true
		return []string{name + " open", name + " identify " + producerNames[conn]}
	}
	switch chance := w.IntN(100); {
	case chance < 38:
		return []string{name + " says REGISTER " + w.registration()}
	case chance < 63:
		return []string{name + " says UNREGISTER " + w.registration()}
	case chance < 66:
		return []string{name + " says PING"}
	case chance < 71:
		w.open[conn] = false
		return []string{name + " leave"}
	case chance < 73:
		w.open[conn] = false
		return []string{name + " says " + pick(w, badLines)}
	default:
		return []string{w.change()}
	}
}

// connName returns the name of a producer's connection.
func connName(producer int) string { return string(rune('A' + producer)) }

func (w *generator) registration() string {
	if w.IntN(3) == 0 {
		return pick(w, names)
	}
	return pick(w, names) + " " + pick(w, channelNames)
}

// change returns an HTTP request that changes the registry.
func (w *generator) change() string {
	topic := url.QueryEscape(pick(w, names))
	channel := url.QueryEscape(pick(w, channelNames))
	switch chance := w.IntN(100); {
	case chance < 15:
		return "POST /topic/create?topic=" + topic
	case chance < 30:
		return "POST /topic/delete?topic=" + topic
	case chance < 32:
		return "POST /topic/delete?topic=*"
	case chance < 47:
		return fmt.Sprintf("POST /channel/create?topic=%s&channel=%s", topic, channel)
	case chance < 62:
		return fmt.Sprintf("POST /channel/delete?topic=%s&channel=%s", topic, channel)
	default:
		return fmt.Sprintf("POST /topic/tombstone?topic=%s&node=%s", topic, pick(w, nodeNames))
	}
}

func pick(w *generator, from []string) string { return from[w.IntN(len(from))] }

package scenario

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// step is a sentence that a story may use. do gets the words in the place of the groups. It is
// repeated until it returns nil.
type step struct {
	sentence *regexp.Regexp
	do       func(w *world, word []string) error
}

func say(sentence string, do func(*world, []string) error) step {
	sentence = strings.NewReplacer("REPLICA", `(\w+)`, "NSQD", `(\w+)`, "TOPIC", `(\S+)`,
		"LENGTH", `(\S+)`).Replace(sentence)
	return step{regexp.MustCompile("^" + sentence + "$"), do}
}

// steps has all sentences. The first one that fits counts.
var steps = []step{
	// Names for replicas.
	say("let (\\w+) be the leader", func(w *world, a []string) error { return w.nameLeader(a[0]) }),
	say("let (\\w+) be a follower", func(w *world, a []string) error { return w.nameFollower(a[0]) }),

	// Nsqds.
	say("nsqd NSQD connects to REPLICA and registers TOPIC", func(w *world, a []string) error {
		return w.connect(a[0], a[1], a[2])
	}),
	say("nsqd NSQD connects to REPLICA and registers TOPIC, but sends no PING", func(w *world, a []string) error {
		return w.register(a[0], a[1], a[2])
	}),
	say("nsqd NSQD hangs up", func(w *world, a []string) error { return w.hangUp(a[0]) }),
	say("nsqd NSQD hangs up at REPLICA", func(w *world, a []string) error { return w.hangUpAt(a[0], a[1]) }),
	say("the connection of nsqd NSQD to REPLICA breaks", func(w *world, a []string) error {
		return w.breakAt(a[0], a[1])
	}),
	say("REPLICA sends nsqd NSQD away", func(w *world, a []string) error { return w.awaitEviction(a[0], a[1]) }),

	// Replicas and their network.
	say("start REPLICA", func(w *world, a []string) error { return w.start(a[0]) }),
	say("start REPLICA as a reader", func(w *world, a []string) error {
		return w.start(a[0], func(cfg *cluster.Config) { cfg.Reader = true })
	}),
	say("start REPLICA, which forms a cluster of its own", func(w *world, a []string) error {
		return w.start(a[0], func(cfg *cluster.Config) { cfg.BootstrapExpect, cfg.Gossip.Join = 1, nil })
	}),
	say("stop REPLICA", func(w *world, a []string) error { return w.stop(a[0]) }),
	say("stop all replicas", func(w *world, _ []string) error { return w.each(w.stop) }),
	say("start all replicas", func(w *world, _ []string) error {
		return w.each(func(name string) error { return w.start(name) })
	}),
	say("delete the data of REPLICA", func(w *world, a []string) error { return w.wipe(a[0]) }),
	say("copy the data of REPLICA", func(w *world, a []string) error { return w.copyData(a[0]) }),
	say("copy the data of all replicas", func(w *world, _ []string) error { return w.each(w.copyData) }),
	say("put the copy back at REPLICA", func(w *world, a []string) error { return w.putBack(a[0]) }),
	say("put the copies back at all replicas", func(w *world, _ []string) error { return w.each(w.putBack) }),
	say("REPLICA starts and ends, because it is \"(.+)\"", func(w *world, a []string) error {
		return w.ends(a[0], a[1])
	}),
	say("recover the cluster from REPLICA", func(w *world, a []string) error { return w.recover(a[0]) }),
	say("cut off REPLICA", func(w *world, a []string) error { w.cutOff(a[0]); return nil }),
	say("cut the link between REPLICA and REPLICA", func(w *world, a []string) error {
		w.cutLink(a[0], a[1])
		return nil
	}),
	say("heal the network", func(w *world, _ []string) error { w.heal(); return nil }),

	// What operators and other clients do.
	say("create TOPIC at REPLICA", func(w *world, a []string) error {
		return w.replica(a[1]).Change(w.t.Context(), fsm.CreateTopic(a[0]))
	}),
	say("delete TOPIC at REPLICA", func(w *world, a []string) error {
		return w.replica(a[1]).Change(w.t.Context(), fsm.DeleteTopic(a[0]))
	}),
	say("create channel (\\S+) of TOPIC at REPLICA", func(w *world, a []string) error {
		return w.replica(a[2]).Change(w.t.Context(), fsm.CreateChannel(a[1], a[0]))
	}),
	say("delete channel (\\S+) of TOPIC at REPLICA", func(w *world, a []string) error {
		return w.replica(a[2]).Change(w.t.Context(), fsm.DeleteChannel(a[1], a[0]))
	}),
	say("save a backup at REPLICA", func(w *world, a []string) error { return w.save(a[0]) }),
	say("restore the backup at REPLICA", func(w *world, a []string) error { return w.restore(a[0]) }),
	say("hand leadership to REPLICA", func(w *world, a []string) error { return w.transfer(a[0]) }),
	say("let REPLICA leave the cluster", func(w *world, a []string) error { return w.leave(w.t.Context(), a[0]) }),
	say("let REPLICA leave the cluster, and hang up at once", func(w *world, a []string) error {
		ctx, hangUp := context.WithCancel(w.t.Context())
		hangUp()
		return w.leave(ctx, a[0])
	}),
	say("hand leadership over (\\d+) times", func(w *world, a []string) error { return w.rotate(a[0]) }),
	say("let REPLICA join REPLICA", func(w *world, a []string) error { return w.join(a[0], a[1]) }),
	say("remove REPLICA", func(w *world, a []string) error { return w.remove(a[0]) }),

	// Expectations.
	say("every replica lists NSQD under TOPIC", func(w *world, a []string) error { return w.lists(a[0], a[1], true) }),
	say("no connected replica lists NSQD under TOPIC", func(w *world, a []string) error {
		return listsAt(w.t.Context(), w.connected(), a[0], a[1], false)
	}),
	say("from now on nsqds register topics at every replica", func(w *world, _ []string) error { return w.storm() }),
	say("every registration is there", func(w *world, _ []string) error { return w.calm() }),
	say("REPLICA waits, because it is \"(.+)\"", func(w *world, a []string) error { return w.waits(a[0], a[1]) }),
	say("no replica lists NSQD under TOPIC", func(w *world, a []string) error { return w.lists(a[0], a[1], false) }),
	say("from now on every replica lists NSQD under TOPIC", func(w *world, a []string) error {
		w.watch(a[0], a[1])
		return nil
	}),
	say("every replica has TOPIC", func(w *world, a []string) error { return w.has(a[0], true) }),
	say("no replica has TOPIC", func(w *world, a []string) error { return w.has(a[0], false) }),
	say("fresh reads miss nothing", func(w *world, _ []string) error { return w.readFresh() }),
	say("PINGs write nothing", func(w *world, _ []string) error { return w.idle() }),
	say("all replicas agree", func(w *world, _ []string) error { return w.agree() }),
	say("REPLICA hears no leader", func(w *world, a []string) error {
		if _, _, leader, _ := w.replica(a[0]).Position(); leader != "" {
			return errors.New(leader + " leads")
		}
		return nil
	}),
	say("REPLICA leads", func(w *world, a []string) error { return w.is(a[0], "leader") }),
	say("REPLICA is a (voter|reader)", func(w *world, a []string) error { return w.is(a[0], a[1]) }),
	say("REPLICA is no member", func(w *world, a []string) error { return w.is(a[0], "none") }),
	say("REPLICA is ready", func(w *world, a []string) error { return w.isReady(a[0]) }),
}

// settings are what a story may ask for in its first lines.
var settings = map[string]func(*cluster.Config, time.Duration){
	"the grace":                   func(cfg *cluster.Config, d time.Duration) { cfg.ReplicaGrace = d },
	"the isolation timeout":       func(cfg *cluster.Config, d time.Duration) { cfg.IsolationTimeout = d },
	"the time until replacements": func(cfg *cluster.Config, d time.Duration) { cfg.DeadAfter = d },
}

// refusal stands between an action and words of the reason why it is refused.
const refusal = ", but that is refused: "

// run carries out a line of a story.
func (w *world) run(line string) {
	w.t.Helper()
	action, reason, refused := strings.Cut(line, refusal)
	for _, s := range steps {
		words := s.sentence.FindStringSubmatch(action)
		if words == nil {
			continue
		}
		for i, word := range words {
			if name, ok := w.named[word]; ok && !strings.HasPrefix(action, "let "+word+" be") {
				words[i] = name
			}
		}
		w.await(line, func() error {
			if w.t.Failed() { // by a watch
				w.t.FailNow()
			}
			err := s.do(w, words[1:])
			if !refused {
				return err
			}
			if err == nil {
				w.t.Fatalf("%s: it was not refused", action)
			}
			if why := reasonOf(err); !strings.Contains(why, reason) {
				return fmt.Errorf("the answer is %s", why)
			}
			return nil
		})
		return
	}
	w.t.Fatalf("no step is called %q", action)
}

// reasonOf returns what an operator reads of an error.
func reasonOf(err error) string {
	if r, ok := api.AsPermanent(err); ok {
		return r.Reason
	}
	return err.Error()
}

func (w *world) nameLeader(as string) error {
	l, err := w.leader()
	if err == nil {
		w.named[as] = l.Name()
	}
	return err
}

func (w *world) nameFollower(as string) error {
	l, err := w.leader()
	if err != nil {
		return err
	}
	for _, r := range w.connected() {
		if r != l {
			w.named[as] = r.Name()
			return nil
		}
	}
	return errors.New("no replica follows")
}

// each calls do for every founder.
func (w *world) each(do func(name string) error) (err error) {
	for _, name := range founders {
		err = errors.Join(err, do(name))
	}
	return err
}

func (w *world) transfer(to string) error {
	l, err := w.leader()
	if err != nil {
		return err
	}
	_, err = l.Transfer(w.t.Context(), to)
	return err
}

// leave makes a replica leave its cluster, and restarts it as a blank one.
func (w *world) leave(ctx context.Context, name string) error {
	if err := w.replica(name).Leave(ctx, false); err != nil {
		return err
	}
	return w.reopen(name, true)
}

// rotate hands leadership to another replica again and again. Each leader must be able to answer reads.
func (w *world) rotate(times string) error {
	n, err := strconv.Atoi(times)
	if err != nil {
		return err
	}
	for range n {
		old := ""
		w.await("leadership is handed over", func() error {
			l, err := w.leader()
			if err != nil {
				return err
			}
			old = l.Name()
			_, err = l.Transfer(w.t.Context(), "")
			return err
		})
		w.await("another leader", func() error {
			if l, err := w.leader(); err != nil || l.Name() == old {
				return fmt.Errorf("%s leads still: %w", old, err)
			}
			return nil
		})
	}
	return nil
}

// join tells a replica to join the cluster of another one, and restarts it if it asks for that.
func (w *world) join(name, other string) error {
	member, err := w.replica(name).Join(w.t.Context(), gossipOf(w.replica(other)))
	if member || err != nil {
		return err
	}
	select {
	case <-w.replica(name).Restart():
		return w.reopen(name, true)
	default:
		return nil
	}
}

func (w *world) remove(name string) error {
	l, err := w.leader()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), 10*time.Second)
	defer cancel()
	_, err = l.Remove(ctx, name, "", false)
	return err
}

// is returns an error unless a replica has a role. A leader is a voter, too.
func (w *world) is(name, want string) error {
	role, err := w.role(name)
	if err == nil && role != want && (want != "voter" || role != "leader") {
		err = fmt.Errorf("%s is %s", name, role)
	}
	return err
}

func (w *world) isReady(name string) error {
	if ok, reason := w.replica(name).Ready(); !ok {
		return fmt.Errorf("%s %s", name, reason)
	}
	return nil
}

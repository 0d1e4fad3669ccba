package simulation_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/simulation"
)

func mustLookupctl(w *simulation.World, r *simulation.Replica, command string) string {
	out, err := r.Lookupctl(strings.Fields(command)...)
	w.Must(err)
	return out
}

// exports checks that every replica has exactly these topics, written as in "a=x,y b=".
func exports(c simulation.Cluster, want string) func() error {
	compact := strings.NewReplacer("[topics]", "", " ", "", `"`, "", "[", "", "]", "")
	return func() error {
		for _, r := range c.Running() {
			out, err := r.Lookupctl("export")
			if got := strings.Join(strings.Fields(compact.Replace(out)), " "); err != nil || got != want {
				return errors.Join(fmt.Errorf("%s has %q, want %q", r, got, want), err)
			}
		}
		return nil
	}
}

func TestUndeleteBringsBackChannelsAndNsqds(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		n1 := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
		n1.Create("orders", "billing")
		n1.Create("other", "")
		w.StartNsqd(w.AddMachine("n2"), c[2].TCPAddress()).Create("orders", "billing")
		mustLookupctl(w, c[0], "channel create --skip-nsqds orders unused")
		w.Await("the nsqds are listed", lists(c, "orders", "n1", "n2"))

		mustLookupctl(w, c[0], "topic delete --skip-nsqds orders")
		mustLookupctl(w, c[0], "topic delete --skip-nsqds other")
		// Run the command that the history offers.
		_, offered, _ := strings.Cut(mustLookupctl(w, c[1], "history orders"), "to undo: lookupctl ")
		out, err := w.Lookupctl(w.Operator, strings.Fields(offered)...)
		w.Must(err)
		if !strings.Contains(out, "+ channel unused of topic orders\n") || !strings.Contains(out, "n1:4150, n2:4150") {
			w.Errorf("undelete printed:\n%s", out)
		}
		w.Await("only orders is back", exports(c, "orders=billing,unused"))
		w.Must(lists(c, "orders", "n1", "n2")())
		if slices.Contains(n1.Registrations(), "orders unused") {
			w.Errorf("a channel that no nsqd had was created on n1")
		}

		mustLookupctl(w, c[0], "channel delete --skip-nsqds orders billing")
		out = mustLookupctl(w, c[1], "channel undelete orders billing")
		if !strings.Contains(out, "n1:4150, n2:4150") {
			w.Errorf("undelete printed:\n%s", out)
		}
		if _, err := c[1].Lookupctl("topic", "undelete", "ordres"); err == nil {
			w.Errorf("a misspelled topic was undeleted")
		}

		w.Must(c[0].Post("/topic/delete?topic=*"))
		mustLookupctl(w, c[2], "topic undelete *")
		w.Await("all topics are back", exports(c, "orders=billing,unused"))
		w.Must(lists(c, "orders", "n1", "n2")())
	})
}

// nsqadmin deletes a topic at every lookupd and on the nsqds. A publisher then creates it again, without
// its channels.
func TestUndeleteAfterNsqadmin(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		n := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
		n.Create("orders", "billing")
		w.Await("the channel is registered", exports(c, "orders=billing"))
		for _, r := range c {
			n.Create("orders", r.Name()+"#ephemeral") // A consumer arrives, so the history records each request.
			w.Await("the topic is registered", lists(c, "orders", "n1"))
			w.Must(r.Post("/topic/delete?topic=orders"))
		}
		n.Delete("orders", "")
		n.Create("orders", "")
		w.Await("the topic is registered again", lists(c, "orders", "n1"))

		mustLookupctl(w, c[0], "topic undelete orders --skip-nsqds")
		w.Await("the channel is back", exports(c, "orders=billing"))
		if got := n.Registrations(); len(got) != 1 {
			w.Errorf("after --skip-nsqds, the nsqd has %q", got)
		}
		mustLookupctl(w, c[0], "topic undelete orders")
		if got := n.Registrations(); !slices.Contains(got, "orders billing") {
			w.Errorf("the nsqd has %q", got)
		}
	})
}

func TestRestoreOfChosenTopicsDeletesNothing(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "registry.snap")
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(1)
		r := c[0]
		w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...).Create("orders", "billing")
		w.Await("the nsqd is listed", lists(c, "orders", "n1"))
		mustLookupctl(w, r, "channel create log-a c")
		mustLookupctl(w, r, "topic create old")
		mustLookupctl(w, r, "snapshot save --force "+file)
		w.Must(r.Post("/topic/delete?topic=*"))
		mustLookupctl(w, r, "channel create new c")
		mustLookupctl(w, r, "channel create log-a newer")

		const restore = "snapshot restore --topic orders --topic log-* "
		const plan = "+ channel c of topic log-a\n+ topic orders\n+ channel billing of topic orders\ndry run"
		if out := mustLookupctl(w, r, restore+"--dry-run "+file); !strings.HasPrefix(out, plan) {
			w.Errorf("the dry run printed:\n%s", out)
		}
		if _, err := r.Lookupctl(strings.Fields(restore + "--topic typo " + file)...); err == nil {
			w.Errorf("a topic that is not in the file was accepted")
		}
		w.Must(exports(c, "log-a=newer new=c")())
		mustLookupctl(w, r, restore+file)
		w.Must(exports(c, "log-a=c,newer new=c orders=billing")())
		w.Must(lists(c, "orders", "n1")())

		// A whole restore deletes only with --prune, and that can be undone, with the channels.
		if out := mustLookupctl(w, r, "snapshot restore --dry-run "+file); !strings.HasPrefix(out, "+ topic old\n") {
			w.Errorf("the dry run printed:\n%s", out)
		}
		mustLookupctl(w, r, "snapshot restore "+file)
		w.Must(exports(c, "log-a=c,newer new=c old= orders=billing")())
		mustLookupctl(w, r, "snapshot restore --prune "+file)
		mustLookupctl(w, r, "topic undelete new")
		w.Must(exports(c, "log-a=c new=c old= orders=billing")())
	})
}

// A topic that was deleted and created again must not get its old nsqds and channels back when another
// topic does.
func TestUndeleteLeavesOtherTopicsAlone(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "registry.snap")
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		n := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
		n.Create("orders", "billing")
		n.Create("reset", "old")
		w.Await("the nsqd has registered", exports(c, "orders=billing reset=old"))
		time.Sleep(time.Second) // Let every replica commit its copy of the registrations.
		mustLookupctl(w, c[0], "snapshot save --force "+file)
		mustLookupctl(w, c[0], "topic delete --skip-nsqds reset")
		mustLookupctl(w, c[0], "topic create reset")
		for _, undo := range []string{"topic undelete orders", "snapshot restore --topic orders " + file} {
			mustLookupctl(w, c[0], "topic delete --skip-nsqds orders")
			mustLookupctl(w, c[0], undo)
			w.Await("the nsqd is listed", lists(c, "orders", "n1"))
			time.Sleep(time.Second)
			w.Must(errors.Join(exports(c, "orders=billing reset=")(), lists(c, "reset")()))
		}
	})
}

// An undelete must also hold in the view that a replica serves after it loses its quorum.
func TestUndeletedTopicSurvivesTheLossOfQuorum(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3, "-replica-grace=40s")
		w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...).Create("orders", "billing")
		w.Await("the nsqd has registered", exports(c, "orders=billing"))
		time.Sleep(time.Second)
		mustLookupctl(w, c[0], "topic delete --skip-nsqds orders")
		mustLookupctl(w, c[1], "topic undelete orders")
		c[1].Kill()
		c[2].Kill()
		time.Sleep(time.Minute)
		w.Must(lists(c, "orders", "n1")())
		if _, err := c[0].Lookupctl("topic", "undelete", "orders"); err == nil {
			w.Errorf("undelete succeeded without a quorum")
		}
	})
}

// Creating a channel also creates the topic, but without its nsqds. That must not hide the deletion.
func TestUndeleteAfterAChannelWasCreatedAgain(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.StartCluster(3)
		for _, name := range []string{"n1", "n2"} {
			n := w.StartNsqd(w.AddMachine(name), c.TCPAddresses()...)
			n.Create("orders", "audit")
			n.Create("orders", "billing")
		}
		w.Await("the nsqds are listed", lists(c, "orders", "n1", "n2"))
		time.Sleep(time.Second)
		mustLookupctl(w, c[0], "topic delete --skip-nsqds orders")
		mustLookupctl(w, c[1], "channel create orders billing")
		if out := mustLookupctl(w, c[2], "topic undelete orders"); !strings.Contains(out, "n1:4150, n2:4150") {
			w.Errorf("undelete printed:\n%s", out)
		}
		w.Await("the channels are back", exports(c, "orders=audit,billing"))
		w.Must(lists(c, "orders", "n1", "n2")())
	})
}

// The advice for a live topic that has lost its channels brings them back. Meanwhile, no finding advises
// deleting them again.
func TestDoctorReportsATopicWithoutChannels(t *testing.T) {
	t.Parallel()
	for deletion, channel := range map[string]string{"topic": "", "channel": "billing"} {
		simulation.Run(t, 1, func(w *simulation.World) {
			c := w.StartCluster(1)
			doctor := func() string {
				time.Sleep(10 * time.Second)
				out, _ := c[0].Lookupctl("doctor")
				return out
			}
			n := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
			n.Create("orders", "billing")
			n.Create("never", "")
			w.Await("the channel is registered", exports(c, "never= orders=billing"))
			w.Must(c[0].Post("/" + deletion + "/delete?topic=orders&channel=" + channel))
			n.Delete("orders", channel)
			n.Create("orders", "")

			out := doctor()
			undo := regexp.MustCompile(deletion + ` undelete orders.* --index \d+`).FindString(out)
			if undo == "" || strings.Contains(out, "never") {
				w.Errorf("after the deletion, doctor printed:\n%s", out)
				return
			}
			mustLookupctl(w, c[0], undo+" --skip-nsqds")
			time.Sleep(findings.CreationTime)
			if out := doctor(); !strings.Contains(out, "channel create orders billing") ||
				strings.Contains(out, "delete orders") {
				w.Errorf("with the channel in the registry only, doctor printed:\n%s", out)
			}
			mustLookupctl(w, c[0], undo)
			if out := doctor(); strings.Contains(out, "orders") {
				w.Errorf("after the undelete, doctor printed:\n%s", out)
			}
		})
	}
}

// A replica holds a registration back while the others delete the topic and undelete it. It then catches up
// from a snapshot, whose history shows the deletion but not that it was undone.
func TestUndeleteReachesAHeldRegistrationThroughASnapshot(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		c := w.AddCluster("r", 3)
		for _, r := range c {
			r.Instruments.TrailingLogs = 2
			w.Must(r.Start())
		}
		w.Await("the cluster is healthy", c.Healthy)
		cutOff := c.Without(c.AwaitLeader())[0]
		others := c.Without(cutOff)
		n := w.StartNsqd(w.AddMachine("n1"), c.TCPAddresses()...)
		time.Sleep(time.Second)
		w.Partition(cutOff)
		time.Sleep(10 * time.Second)
		n.Create("orders", "billing")
		time.Sleep(time.Second)
		mustLookupctl(w, others[0], "topic delete --skip-nsqds orders")
		mustLookupctl(w, others[0], "topic undelete orders")
		for i := range 10 {
			w.Must(others[0].Post(fmt.Sprint("/topic/create?topic=filler-", i)))
			time.Sleep(time.Second)
		}
		w.Heal()
		w.Await("the cluster is healthy", c.Healthy)
		n.SetLookupds(cutOff.TCPAddress())
		time.Sleep(5 * time.Second)
		w.Must(lists(c, "orders", "n1")())
	})
}

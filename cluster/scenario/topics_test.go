package scenario

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/await"
)

// has returns an error unless every running replica has, or does not have, a topic.
func (w *world) has(topic string, want bool) error {
	for _, r := range w.running() {
		s, err := r.Read(w.t.Context(), "")
		if err != nil {
			return err
		}
		if _, ok := s.Lookup(topic); ok != want {
			return fmt.Errorf("%s has %s", r.Name(), s.Topics())
		}
	}
	return nil
}

// readFresh creates topics at each replica in turn, and reads each at the next one.
func (w *world) readFresh() error {
	all := w.running()
	for n := range 10 * len(all) {
		topic := fmt.Sprintf("fresh-%d", n)
		if err := all[n%len(all)].Change(w.t.Context(), fsm.CreateTopic(topic)); err != nil {
			return err
		}
		s, err := all[(n+1)%len(all)].ReadFresh(w.t.Context(), consistency.Linearizable, "")
		if err != nil {
			return err
		}
		if _, ok := s.Lookup(topic); !ok {
			w.t.Fatalf("%s was answered OK, and a linearizable read lacks it", topic)
		}
	}
	return nil
}

// idle sends PINGs of all nsqds for a second, and returns an error if the log has grown. An
// election writes too, so it may have to be called again.
func (w *world) idle() error {
	before, _, _, _ := w.running()[0].Position()
	for range 20 {
		for _, n := range w.nsqds {
			for _, s := range n.at {
				s.Ping()
			}
		}
		await.Sleep(w.t.Context(), 50*time.Millisecond)
	}
	if after, _, _, _ := w.running()[0].Position(); after != before {
		return fmt.Errorf("%d entries were written", after-before)
	}
	return nil
}

func (w *world) save(at string) error {
	_, write, err := w.replica(at).Backup(w.t.Context())
	if err != nil {
		return err
	}
	w.backup = new(bytes.Buffer)
	return write(w.backup)
}

func (w *world) restore(at string) error {
	_, err := w.replica(at).RestoreBackup(w.t.Context(), fsm.Requester{}, bytes.NewReader(w.backup.Bytes()), false)
	return err
}

// tidy puts the cluster in order after a story: three replicas, no nsqds, no topics.
func (w *world) tidy() {
	w.t.Helper()
	w.heal()
	for _, name := range founders {
		if w.replica(name) == nil {
			w.await("start "+name, func() error { return w.start(name) })
		}
	}
	for name := range w.nsqds {
		w.await("nsqd "+name+" hangs up", func() error { return w.hangUp(name) })
	}
	clear(w.nsqds)
	clear(w.named)
	w.await("the cluster is in order", func() error { return errors.Join(w.dismiss(), w.deleteTopics(), w.healthy()) })
}

// dismiss makes all replicas but the founders leave.
func (w *world) dismiss() error {
	for _, r := range w.running() {
		if r.Name() < "r4" {
			continue
		}
		if err := r.Leave(w.t.Context(), false); err != nil {
			return err
		}
		if err := errors.Join(w.stop(r.Name()), w.wipe(r.Name())); err != nil {
			return err
		}
	}
	return nil
}

// deleteTopics deletes all topics one by one. After "*" replicas would take each later deletion for
// one that they have just made.
func (w *world) deleteTopics() error {
	r := w.running()[0]
	s, err := r.Read(w.t.Context(), "")
	if err != nil {
		return err
	}
	var are struct{ Topics []string }
	if err := json.Unmarshal(s.Topics(), &are); err != nil {
		return err
	}
	for _, topic := range are.Topics {
		if err := r.Change(w.t.Context(), fsm.DeleteTopic(topic)); err != nil {
			return err
		}
	}
	return nil
}

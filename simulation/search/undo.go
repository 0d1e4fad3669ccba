package search

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/history"
	"github.com/raftlookupd/raftlookupd/testkit/nsqlookupd"
)

// mistakePrefix begins the names of the topics that the operator deletes by mistake. Nobody else changes them.
const mistakePrefix = "mistake-"

// mistake is a topic that the operator deletes in the registry alone, and then wants back.
type mistake struct {
	*task
	// check is the check of the way in which the deletion is undone.
	check   Check
	began   time.Time
	cluster string
	// The nsqds have the topic and its channel held. Only the registry has the channel copied, and the channel
	// newer is copied after the deletion.
	topic, held, copied, newer entry
	// listed holds the nsqds that were listed under the topic before the deletion.
	listed []*nsqd
	// order keeps the topic out of the comparison, because nsqlookupd cannot undo a deletion.
	order *order
}

// prepareMistake creates a topic on the live nsqds, and waits until the node has it. It reports whether that
// has worked. In either case, the caller must call end.
func (t *task) prepareMistake(c Check, at *node) (m *mistake, ok bool) {
	topic := fmt.Sprint(mistakePrefix, t.Seed)
	m = &mistake{
		task:    t,
		check:   c,
		began:   time.Now(),
		cluster: t.id,
		topic:   entry{Topic: topic},
		held:    entry{Topic: topic, Channel: "c0"},
		copied:  entry{Topic: topic, Channel: "copied"},
		newer:   entry{Topic: topic, Channel: "newer"},
		order:   &order{began: time.Now(), ended: never},
	}
	t.orders[m.topic] = m.order
	for _, d := range t.nsqdsWhere((*nsqd).isLive) {
		d.create(m.held)
	}
	t.sleep(atOnce)
	if !t.createWith(api.CopyHeader, at, m.copied) {
		return m, false
	}
	shows := m.lookUp(at)
	m.listed = t.nsqdsWhere(func(d *nsqd) bool { return shows[entry{Topic: topic, Nsqd: d.name()}] })
	return m, shows[m.held] && shows[m.copied]
}

// lookUp returns what a linearizable lookup of the topic shows. It returns nil if the lookup fails, or if the
// cluster has been replaced.
func (m *mistake) lookUp(at *node) map[entry]bool {
	request := nsqlookupd.Listing{Path: "/lookup", Topic: m.topic.Topic}
	response, err := at.request(http.MethodGet, request.String()+"&consistency=linearizable", nil)
	if (err != nil && response.Code != http.StatusNotFound) || !m.isIntact(at) {
		return nil
	}
	shows := make(map[entry]bool)
	if err == nil {
		entries, err := request.Parse(response.Body)
		m.Must(err)
		for _, e := range entries {
			shows[e] = true
		}
	}
	return shows
}

// isIntact reports whether the node is in the cluster in which the mistake was made.
func (m *mistake) isIntact(at *node) bool {
	m.observe()
	return m.id == m.cluster && at.isMember() && !at.retired
}

// delete deletes the topic or one of its channels, and then creates a newer channel. It reports whether both
// were acknowledged.
func (m *mistake) delete(name entry) bool {
	if m.anyNode().command("/"+kindOf(name)+"/delete?"+query(name)) != nil {
		return false
	}
	m.sleep(m.Lasts)
	return m.createWith(api.CopyHeader, m.anyNode(), m.newer)
}

func kindOf(name entry) string {
	if name.Channel == "" {
		return "topic"
	}
	return "channel"
}

// checkUndone checks the effect of a request that has undone the deletion. ownFault is the disturbance that the
// request itself counts as, or nil. However the cluster is disturbed, run.settle checks later that every session of
// every nsqd has the names again.
func (m *mistake) checkUndone(keepsNewer bool, ownFault *fault) {
	m.order.undone = true
	m.sleep(atOnce)
	at := m.anyNode()
	shows := m.lookUp(at)
	if shows == nil {
		return
	}
	m.verify(m.check, shows[m.held] && shows[m.copied] && shows[m.newer] == keepsNewer,
		"after the step %q, %s shows %q", m.Step, at, sortedEntries(shows))
	if !m.isFormed(m.began) || !m.undisturbed(m.began, ownFault) {
		return
	}
	for _, d := range m.listed {
		if d.isLive() && latest(d.started, d.troubled).Before(m.began) {
			m.verify(m.check, shows[entry{Topic: m.topic.Topic, Nsqd: d.name()}],
				"after the step %q, %s omits %s, which still has %s", m.Step, at, d.name(), m.topic)
		}
	}
}

// end deletes the topic on the nsqds, unless it is known to be back in the registry.
func (m *mistake) end() {
	if !m.order.undone {
		for _, d := range m.nsqds {
			d.remove(m.topic)
		}
	}
}

func isMistake(name entry) bool { return strings.HasPrefix(name.Topic, mistakePrefix) }

// undelete deletes a topic or a channel that nsqds have, and undoes that from the history.
func (t *task) undelete() {
	defer t.operate()()
	m, ok := t.prepareMistake(checkUndeletes, t.target())
	defer m.end()
	name := m.topic
	if t.Variant == "channel" {
		name = m.held
	}
	if !ok || !m.delete(name) {
		return
	}
	// The request deletes nothing, so the operator may repeat it.
	for range 3 {
		at := t.anyNode()
		err := at.command("/" + kindOf(name) + "/undelete?" + query(name))
		if !m.isIntact(at) {
			return
		}
		t.verify(checkUndeletes, !errors.Is(err, api.ErrNoDeletion), "%s cannot undelete %s: %v", at, name, err)
		if err == nil {
			m.checkUndone(true, nil)
			return
		}
	}
}

// backUpAndRestore deletes a topic that nsqds have and creates another, and then restores an earlier backup.
func (t *task) backUpAndRestore() {
	defer t.operate()()
	at := t.target()
	starts := at.starts
	m, ok := t.prepareMistake(checkRestores, at)
	defer m.end()
	if !ok {
		return
	}
	backup, err := at.request(http.MethodGet, "/cluster/snapshot", nil)
	added := fmt.Sprint("added-", t.Seed)
	if err != nil || at.starts != starts || !m.delete(m.topic) ||
		t.anyNode().command("/topic/create?topic="+added) != nil {
		return
	}
	partial := t.Variant == "one topic"
	restore := func(target string) bool {
		at := t.anyNode()
		_, err := at.request(http.MethodPost, target, bytes.NewReader(backup.Body))
		t.Logf("POST %s at %s: %v", target, at, err)
		return err == nil
	}
	if partial {
		if !restore("/cluster/restore/topics?" + query(m.topic)) {
			return
		}
		m.checkUndone(true, nil)
	} else {
		t.workload.abandon() // The restore undoes the clients' changes too.
		f := t.disturb()
		defer f.end()
		uncertain := t.comparedSince.Equal(never)
		t.comparedSince = never
		if !restore("/cluster/restore") {
			return
		}
		if !uncertain {
			t.comparedSince = time.Now()
		}
		m.checkUndone(false, f)
	}
	at = t.anyNode()
	o := history.Operation{Action: history.Lookup, Topic: added, Level: "linearizable"}
	t.perform(t.ctx, at, &o)
	if o.Response != nil && m.isIntact(at) {
		t.verify(checkRestores, o.Response.Exists == partial, "after the step %q, the newer topic %s exists: %v",
			t.Step, added, o.Response.Exists)
	}
	if !partial && !t.doomed {
		t.startWorkload()
	}
}

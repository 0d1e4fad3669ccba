package report

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// begun is the time of a tape's first entry.
var begun = time.Date(2026, 2, 28, 12, 0, 0, 0, time.UTC)

// tape applies the entries of several replicas to a registry.
type tape struct {
	*testing.T
	*fsm.Registry
	now time.Time
	// sent maps each replica to the number of its last change.
	sent map[string]uint64
}

func newTape(t *testing.T, replicas ...string) *tape {
	t.Helper()
	tp := &tape{T: t, Registry: fsm.New(), now: begun, sent: make(map[string]uint64)}
	tp.apply(fsm.EncodeCommands(fsm.RaiseFormat(fsm.MaxFormat)))
	for _, r := range replicas {
		tp.send(r, fsm.OpenReplica(r))
	}
	return tp
}

func (tp *tape) apply(entry []byte) {
	tp.Helper()
	if o, err := tp.ApplyAt(tp.now.UnixMilli(), tp.Head().Index()+1, entry); err != nil || o.Err != nil {
		tp.Fatal(err, o.Err)
	}
}

// send applies a change of a replica, and returns its number.
func (tp *tape) send(replica string, c fsm.Change) uint64 {
	tp.Helper()
	tp.sent[replica]++
	tp.apply(fsm.Header{
		Replica:     replica,
		Incarnation: 1,
		First:       tp.sent[replica],
	}.AppendEntry(nil, 1, fsm.AppendChange(nil, &c)))
	return tp.sent[replica]
}

// connect opens a session for an nsqd that has one topic with one channel.
func (tp *tape) connect(replica string, nsqd int, topic string) (session uint64) {
	tp.Helper()
	session = tp.send(replica, fsm.OpenSession(nsqdInfo(nsqd)))
	tp.send(replica, fsm.Register(session, topic, "c"))
	return session
}

// connectAs opens a session, with topic t, for an nsqd on the same machine as nsqd 1.
func (tp *tape) connectAs(address string, port int) (session uint64) {
	tp.Helper()
	info := nsqdInfo(1)
	info.BroadcastAddress, info.TCPPort = address, port
	session = tp.send("a", fsm.OpenSession(info))
	tp.send("a", fsm.Register(session, "t", "c"))
	return session
}

// connectPod opens a session for an nsqd with the given hostname, at the address of another nsqd.
func (tp *tape) connectPod(hostname string, nsqd int) (session uint64) {
	tp.Helper()
	info := nsqdInfo(nsqd)
	info.Hostname = hostname
	return tp.send("a", fsm.OpenSession(info))
}

func nsqdInfo(n int) fsm.ProducerInfo {
	return fsm.ProducerInfo{
		RemoteAddress:    fmt.Sprintf("10.0.0.%d:50000", n),
		Hostname:         fmt.Sprint("h", n),
		BroadcastAddress: fmt.Sprint("n", n),
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}
}

package consoletest

import (
	"strings"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// Nsqd is an nsqd that is connected to every replica.
type Nsqd struct {
	cluster *Cluster
	// sessions holds one session ID per replica, in the order of Replicas.
	sessions []uint64
}

// Connect connects the nsqd host:4150, whose HTTP port is 4151. Each registration is "topic" or
// "topic channel".
func (c *Cluster) Connect(host string, registrations ...string) *Nsqd {
	c.t.Helper()
	return c.ConnectAs(fsm.ProducerInfo{
		RemoteAddress:    "10.0.0.5:52708",
		Hostname:         host,
		BroadcastAddress: host,
		TCPPort:          4150,
		HTTPPort:         4151,
		Version:          "1.3.0",
	}, registrations...)
}

// ConnectAs is like Connect for an nsqd with the given identity.
func (c *Cluster) ConnectAs(info fsm.ProducerInfo, registrations ...string) *Nsqd {
	c.t.Helper()
	n := &Nsqd{cluster: c}
	for _, replica := range Replicas {
		session := c.numbers[replica] + 1
		changes := []fsm.Change{fsm.OpenSession(info)}
		for _, r := range registrations {
			topic, channel, _ := strings.Cut(r, " ")
			changes = append(changes, fsm.Register(session, topic, channel))
		}
		n.sessions = append(n.sessions, c.Apply(replica, changes...))
	}
	return n
}

// Disconnect closes the nsqd's connections, as stopping it does.
func (n *Nsqd) Disconnect() { n.onEachReplica(fsm.CloseSession) }

// Interrupt breaks the nsqd's connections, which starts its grace period.
func (n *Nsqd) Interrupt() { n.onEachReplica(fsm.Detach) }

// Freeze makes the nsqd inactive, as missing PINGs do.
func (n *Nsqd) Freeze() {
	n.onEachReplica(func(session uint64) fsm.Change { return fsm.SetActive(session, false) })
}

// Unregister unregisters a topic, as an nsqd does when the topic is deleted on it.
func (n *Nsqd) Unregister(topic string) {
	n.onEachReplica(func(session uint64) fsm.Change { return fsm.Unregister(session, topic, "") })
}

func (n *Nsqd) onEachReplica(change func(session uint64) fsm.Change) {
	for i, session := range n.sessions {
		n.cluster.Apply(Replicas[i], change(session))
	}
}

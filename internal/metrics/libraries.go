package metrics

import (
	"time"

	armon "github.com/armon/go-metrics"
	hashicorp "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Libraries exports a fixed subset of the measurements of hashicorp/raft, raft-boltdb and
// memberlist.
//
// Those libraries report to a global go-metrics sink, and the program has two such sinks:
// raft-boltdb uses armon/go-metrics, and the others use hashicorp/go-metrics. The Prometheus sink
// of go-metrics is unsuitable, because it expires metrics after a minute, uses milliseconds and
// adds the hostname to metric names.
type Libraries struct {
	observers map[libraryKey]func(float64)
}

// libraryKey is the name of a metric in go-metrics. No exported metric has more than four parts.
type libraryKey [4]string

// CaptureLibraries registers the libraries' metrics and installs the global sinks that feed them.
// Call it before the libraries start. If a process calls it several times, the last registry
// receives the values.
func CaptureLibraries(to prometheus.Registerer) error {
	l := newLibraries(to)
	// This granularity makes the timers report seconds.
	_, err := armon.NewGlobal(&armon.Config{TimerGranularity: time.Second, FilterDefault: true}, sink[armon.Label]{l})
	if err != nil {
		return err
	}
	_, err = hashicorp.NewGlobal(&hashicorp.Config{TimerGranularity: time.Second, FilterDefault: true},
		sink[hashicorp.Label]{l})
	return err
}

func newLibraries(to prometheus.Registerer) *Libraries {
	with := promauto.With(to)
	l := &Libraries{observers: make(map[libraryKey]func(float64))}
	for _, m := range []struct {
		key        libraryKey
		name, help string
		// unit is the library's unit, in seconds.
		unit float64
	}{
		{libraryKey{"raft", "commitTime"}, "raft_commit_duration_seconds",
			"Time from the proposal of an entry to its commit, on the leader.", 1},
		{libraryKey{"raft", "fsm", "applyBatch"}, "raft_fsm_apply_duration_seconds",
			"Time to apply a batch of log entries.", 1},
		{libraryKey{"raft", "boltdb", "storeLogs"}, "raft_boltdb_store_duration_seconds",
			"Time to write entries to the log, including fsync.", 1},
		{libraryKey{"raft", "leader", "lastContact"}, "raft_leader_last_contact_seconds",
			"Time since each follower last responded, at each check of the leader's lease.", .001},
		{libraryKey{"raft", "replication", "appendEntries", "rpc"}, "raft_replication_duration_seconds",
			"Duration of the leader's AppendEntries requests to followers.", 1},
		{libraryKey{"raft", "replication", "heartbeat"}, "raft_replication_heartbeat_duration_seconds",
			"Duration of the leader's heartbeats to followers.", 1},
		{libraryKey{"raft", "replication", "installSnapshot"}, "raft_replication_snapshot_duration_seconds",
			"Time that the leader takes to send a snapshot to a follower.", 1},
		{libraryKey{"raft", "snapshot", "persist"}, "raft_snapshot_persist_duration_seconds",
			"Time to write a snapshot.", 1},
		{libraryKey{"memberlist", "probeNode"}, "memberlist_probe_duration_seconds",
			"Time to probe another replica over gossip.", 1},
	} {
		h := with.NewHistogram(prometheus.HistogramOpts{Name: m.name, Help: m.help, Buckets: Buckets})
		l.observers[m.key] = func(v float64) { h.Observe(v * m.unit) }
	}
	for _, m := range []struct {
		key        libraryKey
		name, help string
	}{
		{libraryKey{"raft", "state", "candidate"}, "raft_candidacies_total",
			"Elections that this replica has started."},
		{libraryKey{"raft", "transition", "heartbeat_timeout"}, "raft_heartbeat_timeouts_total",
			"Times that this replica timed out waiting for the leader's heartbeat."},
		{libraryKey{"raft", "transition", "leader_lease_timeout"}, "raft_leader_lease_timeouts_total",
			"Times that this replica stepped down as leader because it could not reach a quorum."},
		{libraryKey{"memberlist", "msg", "alive"}, "memberlist_alive_messages_total",
			"Gossip messages reporting that a replica is alive."},
		{libraryKey{"memberlist", "msg", "suspect"}, "memberlist_suspect_messages_total",
			"Gossip messages reporting that a replica is suspected to be dead."},
		{libraryKey{"memberlist", "msg", "dead"}, "memberlist_dead_messages_total",
			"Gossip messages reporting that a replica is dead or has left."},
		{libraryKey{"memberlist", "degraded", "probe"}, "memberlist_degraded_probes_total",
			"Probes with an extended timeout, because this replica itself may be slow."},
		{libraryKey{"memberlist", "udp", "sent"}, "memberlist_udp_sent_bytes_total", "Bytes of gossip sent over UDP."},
		{libraryKey{"memberlist", "udp", "received"}, "memberlist_udp_received_bytes_total",
			"Bytes of gossip received over UDP."},
	} {
		l.observers[m.key] = with.NewCounter(prometheus.CounterOpts{Name: m.name, Help: m.help}).Add
	}
	return l
}

func (l *Libraries) receive(name []string, value float32) {
	var key libraryKey
	if len(name) > len(key) {
		return
	}
	copy(key[:], name)
	if observe := l.observers[key]; observe != nil {
		observe(float64(value))
	}
}

// sink implements MetricSink for both versions of go-metrics, which have different label types. The
// sink drops all labels.
type sink[Label any] struct{ to *Libraries }

// SetGauge implements MetricSink.
func (s sink[Label]) SetGauge([]string, float32) {}

// SetGaugeWithLabels implements MetricSink. No gauges are exported.
func (s sink[Label]) SetGaugeWithLabels([]string, float32, []Label) {}

// EmitKey implements MetricSink.
func (s sink[Label]) EmitKey([]string, float32) {}

// IncrCounter implements MetricSink.
func (s sink[Label]) IncrCounter(name []string, v float32) { s.to.receive(name, v) }

// IncrCounterWithLabels implements MetricSink.
func (s sink[Label]) IncrCounterWithLabels(name []string, v float32, _ []Label) {
	s.to.receive(name, v)
}

// AddSample implements MetricSink.
func (s sink[Label]) AddSample(name []string, v float32) { s.to.receive(name, v) }

// AddSampleWithLabels implements MetricSink.
func (s sink[Label]) AddSampleWithLabels(name []string, v float32, _ []Label) { s.to.receive(name, v) }

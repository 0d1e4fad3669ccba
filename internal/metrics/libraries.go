package metrics

import (
	"time"

	armon "github.com/armon/go-metrics"
	hashicorp "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Libraries receives what hashicorp/raft, raft-boltdb and memberlist measure, and registers a fixed part of that.
//
// They measure through global variables of go-metrics, of which a program has two. raft-boltdb uses
// that of armon/go-metrics, the others that of hashicorp/go-metrics. Their own sink for Prometheus
// does not fit, because it forgets a metric after a minute, measures in milliseconds and adds the
// hostname to names.
type Libraries struct {
	observers map[libraryKey]func(float64)
}

// libraryKey is the name of a metric in go-metrics. Longer names are not known.
type libraryKey [4]string

// CaptureLibraries registers the metrics of the libraries, and makes them measure into these. Of
// several registries in one process, the last one gets the values. Call it before the libraries are
// started.
func CaptureLibraries(to prometheus.Registerer) error {
	l := newLibraries(to)
	// Measured times come in seconds then.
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
		unit       float64 // in seconds
	}{
		{libraryKey{"raft", "commitTime"}, "raft_commit_duration_seconds",
			"Leader: from the proposal of an entry to its commit.", 1},
		{libraryKey{"raft", "fsm", "applyBatch"}, "raft_fsm_apply_duration_seconds",
			"Application of a batch of entries.", 1},
		{libraryKey{"raft", "boltdb", "storeLogs"}, "raft_boltdb_store_duration_seconds",
			"Write of entries to the log, with fsync.", 1},
		{libraryKey{"raft", "leader", "lastContact"}, "raft_leader_last_contact_seconds",
			"Leader: time since followers have answered, at each check of its lease.", .001},
		{libraryKey{"raft", "replication", "appendEntries", "rpc"}, "raft_replication_duration_seconds",
			"Leader: AppendEntries to a follower.", 1},
		{libraryKey{"raft", "replication", "heartbeat"}, "raft_replication_heartbeat_duration_seconds",
			"Leader: heartbeat to a follower.", 1},
		{libraryKey{"raft", "replication", "installSnapshot"}, "raft_replication_snapshot_duration_seconds",
			"Leader: transfer of a snapshot to a follower.", 1},
		{libraryKey{"raft", "snapshot", "persist"}, "raft_snapshot_persist_duration_seconds",
			"Write of a snapshot.", 1},
		{libraryKey{"memberlist", "probeNode"}, "memberlist_probe_duration_seconds",
			"Probe of another replica by gossip.", 1},
	} {
		h := with.NewHistogram(prometheus.HistogramOpts{Name: m.name, Help: m.help, Buckets: Buckets})
		l.observers[m.key] = func(v float64) { h.Observe(v * m.unit) }
	}
	for _, m := range []struct {
		key        libraryKey
		name, help string
	}{
		{libraryKey{"raft", "state", "candidate"}, "raft_candidacies_total",
			"Times when this replica has tried to become the leader."},
		{libraryKey{"raft", "transition", "heartbeat_timeout"}, "raft_heartbeat_timeouts_total",
			"Times when the leader's heartbeats stayed away."},
		{libraryKey{"raft", "transition", "leader_lease_timeout"}, "raft_leader_lease_timeouts_total",
			"Times when this leader has stepped down, because no majority answered."},
		{libraryKey{"memberlist", "msg", "alive"}, "memberlist_alive_messages_total",
			"Messages that a replica is alive."},
		{libraryKey{"memberlist", "msg", "suspect"}, "memberlist_suspect_messages_total",
			"Messages that a replica may be dead."},
		{libraryKey{"memberlist", "msg", "dead"}, "memberlist_dead_messages_total",
			"Messages that a replica is dead or has left."},
		{libraryKey{"memberlist", "degraded", "probe"}, "memberlist_degraded_probes_total",
			"Probes that waited longer, because this replica itself may be slow."},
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

// sink implements MetricSink of both versions of go-metrics, whose types of labels differ. It drops all labels.
type sink[Label any] struct{ to *Libraries }

// SetGauge implements MetricSink.
func (s sink[Label]) SetGauge([]string, float32) {}

// SetGaugeWithLabels implements MetricSink. No gauge is of interest.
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

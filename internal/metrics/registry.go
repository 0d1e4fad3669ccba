package metrics

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// Buckets holds the bucket bounds, in seconds, of all duration histograms. They include the default
// -commit-timeout (0.7 s) and nsqd's deadline (1 s).
var Buckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, .7, 1, 2.5}

// NewRegistry returns a registry with the process metrics, the program's version and the event
// counters.
func NewRegistry(version string, events *counters.Set) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		eventCounts{events},
		Gauge("raftlookupd_build_info", "1, with the versions of raftlookupd and of Go.", func(show Show) {
			show(1, version, runtime.Version())
		},
			"version", "goversion"))
	return r
}

// Show emits one sample of a Reading, with one value for each of the Reading's labels.
type Show func(value float64, labels ...string)

// Reading is a metric that is read at each scrape. It implements prometheus.Collector.
type Reading struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(Show)
}

// Gauge returns a gauge that calls the given function at each scrape. The function must not block.
// It may emit several samples with different labels, or none.
func Gauge(name, help string, read func(Show), labels ...string) Reading {
	return Reading{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue, read}
}

// Counter is like Gauge, but for a value that only increases.
func Counter(name, help string, read func(Show), labels ...string) Reading {
	return Reading{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue, read}
}

// Value returns a read function for Gauge or Counter that emits one number.
func Value[T int | int64 | uint64 | float64](read func() T) func(Show) {
	return func(show Show) { show(float64(read())) }
}

// Is returns a read function for Gauge that emits 1 for true and 0 for false.
func Is(read func() bool) func(Show) {
	return func(show Show) {
		if read() {
			show(1)
		} else {
			show(0)
		}
	}
}

// Describe implements prometheus.Collector.
func (r Reading) Describe(out chan<- *prometheus.Desc) { out <- r.desc }

// Collect implements prometheus.Collector.
func (r Reading) Collect(out chan<- prometheus.Metric) {
	r.read(func(value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(r.desc, r.kind, value, labels...)
	})
}

// eventCounts exports a counters.Set.
type eventCounts struct{ set *counters.Set }

// Describe implements prometheus.Collector. It sends nothing, so the registry does not check this
// collector for name collisions. That is safe because its few families share no name with other
// metrics.
func (eventCounts) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (e eventCounts) Collect(out chan<- prometheus.Metric) {
	counts := make(map[*counters.Family]map[[2]string]uint64)
	for _, f := range counters.Families() {
		counts[f] = make(map[[2]string]uint64)
		for _, values := range f.Known {
			counts[f][values] = 0
		}
	}
	for _, v := range e.set.List() {
		counts[v.Family][v.Values] = v.Count
	}
	for f, all := range counts {
		labels := f.Labels[:1]
		if f.Labels[1] != "" {
			labels = f.Labels[:]
		}
		desc := prometheus.NewDesc(f.Name, f.Help, labels, nil)
		for values, n := range all {
			out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), values[:len(labels)]...)
		}
	}
}

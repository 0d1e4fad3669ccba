package metrics

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/raftlookupd/raftlookupd/internal/metrics/counters"
)

// Buckets are the upper bounds of all durations, in seconds. 0.7 is the default of -commit-timeout,
// and after 1 s an nsqd gives up.
var Buckets = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, .7, 1, 2.5}

// NewRegistry returns a registry with the metrics of the process. version is that of this program.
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

// Show adds a value to a Reading. There must be as many labels as the Reading has.
type Show func(value float64, labels ...string)

// Reading is a metric that is read at each scrape. It implements prometheus.Collector.
type Reading struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
	read func(Show)
}

// Gauge returns a Reading of something that rises and falls. read must not block. It may show
// several values if their labels differ, or none if there is nothing to say.
func Gauge(name, help string, read func(Show), labels ...string) Reading {
	return Reading{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue, read}
}

// Counter returns a Reading of something that only rises. See Gauge.
func Counter(name, help string, read func(Show), labels ...string) Reading {
	return Reading{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue, read}
}

// Value returns a function for Gauge and Counter that shows one number.
func Value[T int | int64 | uint64 | float64](read func() T) func(Show) {
	return func(show Show) { show(float64(read())) }
}

// Is returns a function for Gauge that shows 1 for true, and 0 for false.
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

// eventCounts shows a counters.Set.
type eventCounts struct{ set *counters.Set }

// Describe implements prometheus.Collector. It sends nothing, because the families are few and have
// no names in common with others.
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

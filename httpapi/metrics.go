package httpapi

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// newMetrics registers the metrics of the server.
func newMetrics(to prometheus.Registerer) *metrics.HTTP {
	var routes [][2]string
	for _, e := range table() {
		if e.raw == nil {
			routes = append(routes, [2]string{e.Method, e.Path})
		}
	}
	return metrics.NewHTTP(to, routes)
}

func (s *Server) showMetrics(w http.ResponseWriter, r *http.Request) response {
	promhttp.HandlerFor(s.cfg.Metrics, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	return response{code: http.StatusOK, form: formSent}
}

func (s *Server) showTopicMetrics(_ http.ResponseWriter, r *http.Request) response {
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return s.requestError(r, err)
	}
	visible := visibleTopics(r)
	return s.streamed(formPlain, func(out *bufio.Writer) {
		writeGauge := func(name, help string, value func(channels, producers int) int) {
			_, _ = fmt.Fprintf(out, "# HELP %[1]s %[2]s\n# TYPE %[1]s gauge\n", name, help)
			var line []byte
			state.Sizes(func(topic string, channels, producers int) bool {
				if visible != nil && !visible(topic) {
					return true
				}
				line = strconv.AppendQuote(append(append(line[:0], name...), "{topic="...), topic)
				line = strconv.AppendInt(append(line, "} "...), int64(value(channels, producers)), 10)
				line = append(line, '\n')
				_, err := out.Write(line)
				return err == nil
			})
		}
		writeGauge("raftlookupd_topic_channels", "Channels of a topic.", func(channels, _ int) int { return channels })
		writeGauge("raftlookupd_topic_producers", "Producers that a lookup of the topic shows.",
			func(_, producers int) int { return producers })
	})
}

// target is a target group in Prometheus HTTP service discovery.
type target struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// discoverNsqds returns a target group for each nsqd. It fails while this replica is not ready, so
// that Prometheus keeps its current targets.
func (s *Server) discoverNsqds(w http.ResponseWriter, r *http.Request) response {
	if ok, _ := s.cfg.Replica.Ready(); !ok {
		return responseNotReady
	}
	state, err := s.cfg.Replica.ReadFresh(r.Context(), consistency.Local, "")
	if err != nil {
		return s.requestError(r, err)
	}
	nodes := state.ProducersWith(visibleTopics(r))
	targets := make([]target, 0, len(nodes))
	for _, p := range nodes {
		p = s.Networks.Translate(r.RemoteAddr, p)
		targets = append(targets,
			target{[]string{net.JoinHostPort(p.BroadcastAddress, strconv.Itoa(p.HTTPPort))}, map[string]string{
				"__meta_nsqd_version": p.Version, "__meta_nsqd_hostname": p.Hostname,
				"__meta_nsqd_zone": p.TopologyZone, "__meta_nsqd_region": p.TopologyRegion}})
	}
	return s.encode(w, targets)
}

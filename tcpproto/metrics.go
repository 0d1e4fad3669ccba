package tcpproto

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/raftlookupd/raftlookupd/internal/metrics"
)

// command is a command of the protocol, or what is none.
type command uint8

const (
	otherCommand command = iota
	pingCommand
	identifyCommand
	registerCommand
	unregisterCommand
)

var commandNames = [...]string{
	otherCommand:      "other",
	pingCommand:       "PING",
	identifyCommand:   "IDENTIFY",
	registerCommand:   "REGISTER",
	unregisterCommand: "UNREGISTER",
}

// result is how a command was answered.
type result uint8

const (
	resultOK      result = iota
	resultPending        // E_PENDING
	resultRefused        // another error, after which the connection stays open
	resultFailed         // an error that ends the connection
)

var resultNames = [...]string{
	resultOK:      "ok",
	resultPending: "pending",
	resultRefused: "refused",
	resultFailed:  "failed",
}

// resultOf returns the result for an answer.
func resultOf(err *protocolError) result {
	switch {
	case err == nil:
		return resultOK
	case err.fatal:
		return resultFailed
	case err.code == codePending:
		return resultPending
	}
	return resultRefused
}

// serverMetrics has the metrics of a Server. The counters are made once, so that a command only adds to them.
type serverMetrics struct {
	commands  [len(commandNames)][len(resultNames)]prometheus.Counter
	durations [len(commandNames)]prometheus.Observer
	errors    *prometheus.CounterVec // by code
}

func newMetrics(to prometheus.Registerer, connections func() int) *serverMetrics {
	with := promauto.With(to)
	with.NewGaugeFunc(prometheus.GaugeOpts{Name: "raftlookupd_tcp_connections", Help: "Open connections of nsqds."},
		func() float64 { return float64(connections()) })
	commands := with.NewCounterVec(prometheus.CounterOpts{Name: "raftlookupd_tcp_commands_total",
		Help: "Commands of nsqds by their result: ok, pending for E_PENDING, refused by a limit, or failed if that ended the connection."},
		[]string{"command", "result"})
	durations := with.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "raftlookupd_tcp_command_duration_seconds",
		Buckets: metrics.Buckets,
		Help:    "Time from a command of an nsqd to its answer.",
	}, []string{"command"})
	m := &serverMetrics{errors: with.NewCounterVec(prometheus.CounterOpts{Name: "raftlookupd_tcp_protocol_errors_total",
		Help: "Errors that were answered to nsqds, by their code."}, []string{"reason"})}
	for c, name := range commandNames {
		m.durations[c] = durations.WithLabelValues(name)
		for r, result := range resultNames {
			m.commands[c][r] = commands.WithLabelValues(name, result)
		}
	}
	for _, code := range []string{codeBadProtocol, codeInvalid, codeBadBody, codeBadTopic,
		codeBadChannel, codePending, codeUnavailable, codeLimit} {
		m.errors.WithLabelValues(code)
	}
	return m
}

// answered counts a command, and the time until its answer was sent.
func (m *serverMetrics) answered(c command, err *protocolError, took time.Duration) {
	m.commands[c][resultOf(err)].Inc()
	m.durations[c].Observe(took.Seconds())
}

// failed counts an error that is answered.
func (m *serverMetrics) failed(err *protocolError) { m.errors.WithLabelValues(err.code).Inc() }

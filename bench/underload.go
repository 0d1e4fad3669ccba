package bench

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// These constants configure the HTTP clients that poll /lookup as consumers do. The clients pause
// between requests to leave CPU time for the registration storm.
const (
	readers     = 16
	readerPause = 10 * time.Millisecond
)

// latencies holds the read latencies of one program, with one value per run.
type latencies struct {
	p99   figure
	p50   []float64
	worst []float64
	// failed is the number of responses other than 200.
	failed int
	// rates holds the REGISTER rates of the concurrent registration storm.
	rates []float64
	// abandoned is set if the registration storm hit its time limit.
	abandoned bool
}

// underLoad measures /lookup latency during a storm. nsqlookupd's readers block its writers so
// badly that a full storm would take hours, so both programs are stopped after sizes.underLoad.
func (b *bench) underLoad(ctx context.Context) error {
	theirs, ours := &latencies{p99: figure{who: nsqlookupd}}, &latencies{p99: figure{who: raftlookupd}}
	for range b.sizes.runs {
		if err := b.oneUnderLoad(ctx, b.nsqlookupd, theirs); err != nil {
			return err
		}
		if err := b.oneUnderLoad(ctx, b.replicas(3), ours); err != nil {
			return err
		}
	}
	name := fmt.Sprintf("/lookup by %d clients during a storm (3 replicas), ", readers)
	b.add(row{
		name:   name + "p99",
		unit:   inSeconds,
		theirs: theirs.p99,
		ours:   ours.p99,
		aim:    "at most 3x",
		limits: fmt.Sprintf("nsqlookupd %v; raftlookupd %v", theirs, ours),
	})
	b.add(row{
		name:   name + "concurrent REGISTERs",
		unit:   perSecond,
		theirs: figure{who: nsqlookupd, values: theirs.rates, note: theirs.end()},
		ours:   figure{who: raftlookupd, values: ours.rates, note: ours.end()},
		aim:    "–",
	})
	return nil
}

// String summarizes the median, the maximum and any failed requests.
func (l *latencies) String() string {
	text := fmt.Sprintf("p50 %s, worst %s", inSeconds.format(median(l.p50)), inSeconds.format(median(l.worst)))
	if l.failed > 0 {
		text += fmt.Sprintf(", %d responses other than 200", l.failed)
	}
	return text
}

func (l *latencies) end() string {
	if l.abandoned {
		return "stopped at the time limit"
	}
	return ""
}

func (b *bench) oneUnderLoad(ctx context.Context, start starter, to *latencies) error {
	st, err := b.stage(ctx, start, b.sizes.nsqds, stormWarm)
	if err != nil {
		return err
	}
	defer st.close()
	stop := b.startReaders(ctx, st)
	done := b.profile("underload", st.system)
	began := time.Now()
	stormed := make(chan error, 1)
	var used cost
	go func() {
		var err error
		used, _, err = st.storm(ctx, "storm", b.sizes.topics)
		stormed <- err
	}()
	timeout := time.NewTimer(b.sizes.underLoad)
	defer timeout.Stop()
	select {
	case err = <-stormed:
	case <-timeout.C:
		to.abandoned = true
	}
	took := time.Since(began)
	a, readErr := stop()
	done()
	if to.abandoned {
		st.close()
		// The servers were killed on purpose, so ignore the error that the storm returns.
		<-stormed
	}
	if err := errors.Join(err, readErr); err != nil {
		return err
	}
	to.p99.values = append(to.p99.values, percentile(a.took, 99).Seconds())
	to.p99.cost = to.p99.cost.plus(used)
	to.p50 = append(to.p50, percentile(a.took, 50).Seconds())
	to.worst = append(to.worst, percentile(a.took, 100).Seconds())
	to.rates = append(to.rates, float64(st.fleet.registered())/took.Seconds())
	to.failed += a.failed
	return nil
}

// startReaders starts clients that look up the warm-up topics on all servers. The returned function
// stops the clients and returns their results.
func (b *bench) startReaders(ctx context.Context, st *stage) (stop func() (*loadResult, error)) {
	l := httpLoad{
		clients: readers,
		every:   readerPause,
		request: func(client, n int) string {
			return lookupOf(topicOf("warm", (client*31+n)%b.sizes.nsqds, 0))
		},
	}
	for _, server := range st.servers {
		l.addresses = append(l.addresses, server.http)
	}
	ctx, cancel := context.WithCancel(ctx)
	var a *loadResult
	done := make(chan error, 1)
	go func() {
		var err error
		a, err = l.run(ctx)
		done <- err
	}()
	return func() (*loadResult, error) {
		cancel()
		err := <-done
		return a, err
	}
}

package bench

import (
	"context"
	"fmt"
	"sync"
	"time"
)

// fleet is a set of simulated nsqds, each with its own connection.
type fleet []*nsqd

// connect connects n nsqds, spread evenly over the servers of s.
func connect(ctx context.Context, s *system, n int) (fleet, error) {
	// Limit concurrent dials, because listen backlogs are short.
	const dialling = 64
	f := make(fleet, n)
	err := concurrently(dialling, func(worker int) error {
		for i := worker; i < n; i += dialling {
			var err error
			if f[i], err = dialNsqd(ctx, s.at(i).tcp, i); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

// concurrently runs the function in n goroutines, waits for them, and returns one of their errors,
// if any.
func concurrently(n int, do func(i int) error) error {
	errs := make(chan error, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			if err := do(i); err != nil {
				errs <- err
			}
		})
	}
	wg.Wait()
	close(errs)
	return <-errs
}

func (f fleet) each(do func(i int, n *nsqd) error) error {
	return concurrently(len(f), func(i int) error { return do(i, f[i]) })
}

// close closes all connections. It is fastest if the servers have already been killed.
func (f fleet) close() {
	for _, n := range f {
		if n != nil {
			n.conn.Close()
		}
	}
}

// topicOf returns the name of a topic. All names have the same length.
func topicOf(label string, nsqd, topic int) string {
	return fmt.Sprintf("%s-%06d-%04d", label, nsqd, topic)
}

// register makes all nsqds concurrently register the given number of topics, with one channel each.
func (f fleet) register(label string, topics int) error {
	return f.each(func(i int, n *nsqd) error {
		for t := range topics {
			if err := n.register(topicOf(label, i, t), "channel"); err != nil {
				return err
			}
		}
		return nil
	})
}

// ping sends a PING from each nsqd. raftlookupd takes the PING as a sign that the nsqd has finished
// registering.
func (f fleet) ping() error {
	return f.each(func(_ int, n *nsqd) error { return n.ping() })
}

// slowest returns the longest response time and the number of E_PENDING responses.
func (f fleet) slowest() (slowest time.Duration, pending int) {
	for _, n := range f {
		slowest = max(slowest, n.slowest)
		pending += n.pending
	}
	return slowest, pending
}

// registered returns the number of completed commands. It must not be called while a command is in
// progress.
func (f fleet) registered() int {
	var all int
	for _, n := range f {
		all += n.done
	}
	return all
}

// resetCounters clears the response statistics of all nsqds.
func (f fleet) resetCounters() {
	for _, n := range f {
		n.slowest = 0
		n.done = 0
		n.pending = 0
	}
}

// describeResponses formats the longest response time and the number of E_PENDING responses for the
// table.
func (f fleet) describeResponses() string {
	slowest, pending := f.slowest()
	text := "slowest response " + inSeconds.format(slowest.Seconds())
	if pending > 0 {
		text += fmt.Sprintf(", %d E_PENDING", pending)
	}
	return text
}

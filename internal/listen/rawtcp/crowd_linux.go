//go:build !race

package rawtcp

import "time"

// A crowd is large for crowdWindow after minCrowd different connections have been active within crowdWindow.
// The PINGs of 10,000 idle nsqds amount to a quarter of that.
const (
	minCrowd    = 256
	crowdWindow = 100 * time.Millisecond
)

// crowd tells whether many connections are active, as opposed to a few that send many commands.
type crowd struct {
	period crowdPeriod
	began  time.Time
	// size is the number of connections that have been active in this period.
	size       int
	largeUntil time.Time
}

// crowdPeriod numbers the periods in which a crowd counts each connection once, from 1.
type crowdPeriod uint64

// add records the activity of a connection. counted is the last period in which that connection was counted.
func (c *crowd) add(counted *crowdPeriod, now time.Time) {
	if c.size == minCrowd || now.Sub(c.began) > crowdWindow {
		c.period++
		c.began = now
		c.size = 0
	}
	if *counted == c.period {
		return
	}
	*counted = c.period
	c.size++
	if c.size == minCrowd {
		c.largeUntil = now.Add(crowdWindow)
	}
}

func (c *crowd) isLarge(now time.Time) bool { return now.Before(c.largeUntil) }

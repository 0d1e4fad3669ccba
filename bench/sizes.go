package bench

import "time"

// sizes scales the measurements. Each REGISTER creates two registrations: a topic and its channel.
type sizes struct {
	runs      int
	nsqds     int           // nsqds in a storm
	topics    int           // topics per nsqd, with one channel each
	shared    int           // topics that all nsqds share
	common    int           // shared topics in the headline subject
	channels  int           // channels registered sequentially
	commits   int           // sequential REGISTERs that each wait for their commit
	producers int           // producers of the widest topic
	clients   int           // concurrent HTTP clients
	load      time.Duration // duration of each HTTP measurement
	underLoad time.Duration // time limit for a storm with concurrent readers
	settle    time.Duration // idle time before memory is read
	idle      int           // connections that only send PINGs
	idleFor   time.Duration
	idlePing  time.Duration
	grown     int   // factor by which the growth subject scales a storm
	restarts  []int // REGISTERs loaded before each restart measurement
	trials    int   // trials of failover and leadership transfer
	visible   int   // trials of registration visibility
}

// full returns the sizes of a real run, which takes under 20 minutes on two cores.
func full() sizes {
	return sizes{
		runs:      3,
		nsqds:     1000,
		topics:    100,
		shared:    50,
		common:    30,
		channels:  4000,
		commits:   2000,
		producers: 10_000,
		clients:   32,
		load:      2 * time.Second,
		settle:    5 * time.Second,
		underLoad: 10 * time.Second,
		idle:      10_000,
		idleFor:   30 * time.Second,
		idlePing:  pingEvery,
		grown:     10,
		restarts:  []int{100_000, 1_000_000},
		trials:    10,
		visible:   500,
	}
}

// quick returns sizes for a smoke test.
func quick() sizes {
	return sizes{
		runs:      1,
		nsqds:     50,
		topics:    20,
		shared:    5,
		common:    5,
		channels:  200,
		commits:   50,
		producers: 200,
		clients:   8,
		load:      200 * time.Millisecond,
		settle:    500 * time.Millisecond,
		underLoad: 5 * time.Second,
		idle:      300,
		idleFor:   2 * time.Second,
		idlePing:  time.Second,
		grown:     10,
		restarts:  []int{1000, 10_000},
		trials:    1,
		visible:   20,
	}
}

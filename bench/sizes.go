package bench

import "time"

// sizes has the sizes of the measurements. Each REGISTER makes two registrations, a topic and its channel.
type sizes struct {
	runs      int
	nsqds     int           // of a storm
	topics    int           // of each, with one channel
	shared    int           // topics that all nsqds have
	channels  int           // registered one by one
	commits   int           // channels registered one by one that each wait for a commit
	producers int           // of one topic
	clients   int           // concurrent HTTP clients
	load      time.Duration // how long they send requests, in each run
	underLoad time.Duration // how long a storm with readers may take
	settle    time.Duration // time until memory is read
	idle      int           // connections that only PING
	idleFor   time.Duration
	idlePing  time.Duration
	grown     int   // factor of growth to the size of a storm
	restarts  []int // REGISTERs of the replicas that are restarted
	trials    int   // of failover and hand-over
	visible   int   // trials of visibility
}

// full returns the sizes of a run that takes less than a quarter of an hour on two cores.
func full() sizes {
	return sizes{
		runs:      3,
		nsqds:     1000,
		topics:    100,
		shared:    50,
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

// quick returns sizes that only show that everything works.
func quick() sizes {
	return sizes{
		runs:      1,
		nsqds:     50,
		topics:    20,
		shared:    5,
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

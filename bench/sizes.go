package bench

import "time"

// sizes scales the measurements. Each REGISTER creates two registrations: a topic and its channel.
type sizes struct {
	runs int
	// nsqds is the number of nsqds in a storm.
	nsqds int
	// topics is the number of topics per nsqd, with one channel each.
	topics int
	// shared is the number of topics that all nsqds share.
	shared int
	// common is the number of shared topics in the headline subject.
	common int
	// channels is the number of channels registered sequentially.
	channels int
	// commits is the number of sequential REGISTERs that each wait for their commit.
	commits int
	// producers is the number of nsqds that produce the topic with the most producers.
	producers int
	// clients is the number of concurrent HTTP clients.
	clients int
	// load is the duration of each HTTP measurement.
	load time.Duration
	// underLoad is the time limit for a storm with concurrent readers.
	underLoad time.Duration
	// settle is how long the servers are left idle before their memory use is read.
	settle time.Duration
	// idle is the number of connections that only send PINGs.
	idle     int
	idleFor  time.Duration
	idlePing time.Duration
	// grown is the factor by which the growth subject scales a storm.
	grown int
	// restarts holds the number of REGISTERs that are loaded before each restart measurement.
	restarts []int
	// trials is the number of trials of failover and leadership transfer.
	trials int
	// visible is the number of trials of registration visibility.
	visible int
}

// full returns the sizes of a real run.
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

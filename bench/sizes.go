package bench

import "time"

// sizes scales the measurements.
type sizes struct {
	runs int
	// nsqds is the number of nsqds in a storm. Each has either ownTopics or sharedTopics topics.
	nsqds          int
	ownTopics      int
	sharedTopics   int
	ephemeralNames []int
	// storedTopics holds the numbers of topics with which a real nsqd starts.
	storedTopics []int
	// clients is the number of HTTP clients that send requests back to back, for one turn at a time.
	clients int
	turn    time.Duration
	// settle is how long the servers are left idle before their memory use is read.
	settle           time.Duration
	idleConnections  int
	idleFor          time.Duration
	failoverTrials   int
	visibilityTrials int
}

// full returns the sizes of a real run.
func full() sizes {
	return sizes{
		runs:             3,
		nsqds:            1000,
		ownTopics:        100,
		sharedTopics:     30,
		ephemeralNames:   []int{1000, 10_000, 100_000},
		storedTopics:     []int{300, 1000},
		clients:          32,
		turn:             400 * time.Millisecond,
		settle:           3 * time.Second,
		idleConnections:  10_000,
		idleFor:          pingEvery,
		failoverTrials:   10,
		visibilityTrials: 200,
	}
}

// quick returns sizes for a smoke test.
func quick() sizes {
	return sizes{
		runs:             1,
		nsqds:            50,
		ownTopics:        20,
		sharedTopics:     5,
		ephemeralNames:   []int{100, 1000},
		storedTopics:     []int{30},
		clients:          8,
		turn:             30 * time.Millisecond,
		settle:           100 * time.Millisecond,
		idleConnections:  300,
		idleFor:          500 * time.Millisecond,
		failoverTrials:   1,
		visibilityTrials: 20,
	}
}

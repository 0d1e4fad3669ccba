package httpapi

import "time"

// Each event repeats all of a topic's channels and producers. Without a pause, a rollout of hundreds of
// either would send the whole topic to every reader many times a second.
const (
	// smallTopic is the size in bytes up to which a topic causes no pause. It holds ten nsqds and twenty
	// channels, even with long names.
	smallTopic = 5 << 10
	// largeTopic is the size from which a topic causes the longest pause.
	largeTopic = 8 << 10
	maxPause   = time.Second
)

// pauseAfter returns how long a stream holds changes back after it has sent a topic of the given size.
func pauseAfter(size int) time.Duration {
	excess := min(max(size, smallTopic), largeTopic) - smallTopic
	return maxPause * time.Duration(excess) / (largeTopic - smallTopic)
}

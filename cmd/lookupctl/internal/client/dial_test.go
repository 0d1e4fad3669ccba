package client

import (
	"testing"
	"time"
)

// The dial must time out before the request does, because only a dial error proves that nothing was
// sent.
func TestDialTimesOutBeforeTheRequest(t *testing.T) {
	for _, timeout := range []time.Duration{time.Millisecond, time.Second, time.Hour} {
		if dial := DialTimeout(timeout); dial <= 0 || dial > timeout/2 || dial > MaxDial {
			t.Errorf("%s: %s", timeout, dial)
		}
	}
}

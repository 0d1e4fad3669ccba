package bench

import (
	"testing"
	"time"
)

func TestRegistrationTime(t *testing.T) {
	const (
		begun = "[nsqd] 2026/01/02 23:59:59.700000 INFO: TOPIC(t): created\n" +
			"[nsqd] 2026/01/02 23:59:59.900000 INFO: LOOKUP(a:1): adding peer\n" +
			"[nsqd] 2026/01/02 23:59:59.950000 INFO: LOOKUPD(a:1): REGISTER t a\n" +
			"[nsqd] 2026/01/03 00:00:00.000000 INFO: LOOKUP(b:1): adding peer\n"
		failed = "[nsqd] 2026/01/03 00:00:00.100000 ERROR: LOOKUPD(b:1): REGISTER t a - EOF\n"
		done   = "[nsqd] 2026/01/03 00:00:00.150000 INFO: LOOKUPD(a:1): channel REGISTER t a\n"
	)
	if took, err := registrationTime(begun + done); took != 250*time.Millisecond || err != nil {
		t.Errorf("got %v, %v", took, err)
	}
	for _, log := range []string{"", begun, begun + "[nsqd] 2026/", begun + failed + done} {
		if took, err := registrationTime(log); err == nil {
			t.Errorf("%q: got %v", log, took)
		}
	}
}

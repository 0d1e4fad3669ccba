package certs

import (
	"fmt"
	"time"
)

// warnBefore lists how long before a certificate's expiry each warning is due. The first element,
// one nanosecond, stands for the expiry itself.
var warnBefore = []time.Duration{1, 24 * time.Hour, 7 * 24 * time.Hour, 30 * 24 * time.Hour}

// Expiry produces a warning 30 days, 7 days and one day before a certificate expires, and a last
// warning once the certificate has expired. The zero value is ready to use.
type Expiry struct {
	// end is the expiry time of the certificate being tracked.
	end time.Time
	// warned is the most urgent threshold reported so far, or 0.
	warned time.Duration
}

// Check takes a certificate's expiry time and returns the warning that is due now, or "" if there
// is none.
func (e *Expiry) Check(end, now time.Time) string {
	if !end.Equal(e.end) {
		*e = Expiry{end: end}
	}
	left := end.Sub(now)
	for _, before := range warnBefore {
		if left > before {
			continue
		}
		if e.warned > 0 && e.warned <= before {
			return ""
		}
		e.warned = before
		if left <= 0 {
			return "has expired and is being rejected; renew it now"
		}
		return fmt.Sprintf("expires in %d hours; renew it", int(left.Hours()))
	}
	return ""
}

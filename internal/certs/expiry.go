package certs

import (
	"fmt"
	"time"
)

// warnBefore has the times before the end of a certificate at which Expiry warns. The first is the end itself.
var warnBefore = []time.Duration{1, 24 * time.Hour, 7 * 24 * time.Hour, 30 * 24 * time.Hour}

// Expiry warns of the end of a certificate: 30 days, 7 days and one day before, and when it is
// over. The zero value is ready.
type Expiry struct {
	end    time.Time     // of the certificate that was warned of
	warned time.Duration // the shortest of warnBefore so far; 0 for none
}

// Check returns a warning if one is due for a certificate that ends then, or "".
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
			return "has expired, and others refuse it: renew it now"
		}
		return fmt.Sprintf("expires in %d hours: renew it", int(left.Hours()))
	}
	return ""
}

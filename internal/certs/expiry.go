package certs

import (
	"fmt"
	"time"
)

// warnBefore lists how long before a certificate's expiry each warning is due. The first element,
// one nanosecond, stands for the expiry itself.
var warnBefore = []time.Duration{1, 24 * time.Hour, 7 * 24 * time.Hour, 30 * 24 * time.Hour}

// Expiry produces a warning 30 days, 7 days and one day before a certificate or its CA expires, and a
// last warning once it has expired. It also warns once about a certificate that is not valid yet. The
// zero value is ready to use.
type Expiry struct {
	// end is the expiry time of the certificate being tracked.
	end time.Time
	// warned is the most urgent threshold reported so far, or 0.
	warned time.Duration
	// early is set if the certificate was not valid yet at the last check.
	early bool
}

// Check takes a certificate's validity and returns the warning that is due now, or "" if there is
// none.
func (e *Expiry) Check(v Validity, now time.Time) string {
	if !v.Until.Equal(e.end) {
		*e = Expiry{end: v.Until}
	}
	wasEarly := e.early
	if e.early = now.Before(v.From); e.early && !wasEarly {
		return "the certificate cannot be used: " + v.Problem(now)
	}
	what := "the certificate"
	if v.ExpiringCA != "" {
		what = fmt.Sprintf("the certificate's CA %q", v.ExpiringCA)
	}
	left := v.Until.Sub(now)
	for _, before := range warnBefore {
		if left > before {
			continue
		}
		if e.warned > 0 && e.warned <= before {
			return ""
		}
		e.warned = before
		if left <= 0 {
			return what + " has expired and is being rejected; renew it now"
		}
		return fmt.Sprintf("%s expires in %d hours; renew it", what, int(left.Hours()))
	}
	return ""
}

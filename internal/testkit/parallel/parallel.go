// Package parallel runs tests side by side that wait most of the time.
package parallel

import (
	"flag"
	"strconv"
	"sync"
	"testing"
)

// Limit parses the flags of a test program, and lets n tests run at the same time unless -parallel
// says another number. TestMain calls it first.
func Limit(n int) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(n))
	}
}

// known has the tests that have called t.Parallel.
var known sync.Map

// Test calls t.Parallel unless the test has done so.
func Test(t testing.TB) {
	if test, ok := t.(*testing.T); ok {
		if _, is := known.LoadOrStore(t, true); !is {
			t.Cleanup(func() { known.Delete(t) })
			test.Parallel()
		}
	}
}

// Alone keeps the test from running beside others, even if one of its helpers calls Test. A test
// that measures the whole process (its heap, goroutines or descriptors) must call it first.
func Alone(t testing.TB) {
	known.Store(t, true)
	t.Cleanup(func() { known.Delete(t) })
}

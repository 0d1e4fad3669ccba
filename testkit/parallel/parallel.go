// Package parallel controls the parallelism of tests that spend most of their time waiting.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package parallel

import (
	"flag"
	"strconv"
	"sync"
	"testing"
)

// Limit parses the test flags and sets the default of -parallel to n. Call it first in TestMain.
func Limit(n int) {
	flag.Parse()
	given := false
	flag.Visit(func(f *flag.Flag) { given = given || f.Name == "test.parallel" })
	if !given {
		_ = flag.Set("test.parallel", strconv.Itoa(n))
	}
}

// The map named known holds the tests for which Test or Alone has already been called.
var known sync.Map

// Test calls t.Parallel, unless Test or Alone has already been called for t.
func Test(t testing.TB) {
	if test, ok := t.(*testing.T); ok {
		if _, is := known.LoadOrStore(t, true); !is {
			t.Cleanup(func() { known.Delete(t) })
			test.Parallel()
		}
	}
}

// Alone keeps the test from running beside others, even if one of its helpers calls Test. A test
// that measures the whole process (its heap, goroutines or descriptors) must call Alone first.
func Alone(t testing.TB) {
	known.Store(t, true)
	t.Cleanup(func() { known.Delete(t) })
}

// Package pace fits the timeouts of tests to the machine. On a busy one replicas would take each other for dead.
package pace

import (
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// most is the largest factor by which Of makes a time longer.
const most = 10

// Of returns a timeout for a program under test: d, or more while programs wait for a processor. Only Linux tells that.
func Of(d time.Duration) time.Duration {
	said, _ := os.ReadFile("/proc/loadavg")
	return time.Duration(float64(d) * factor(string(said), runtime.NumCPU()))
}

// factor returns how much longer everything takes with that load. Up to three tasks for each
// processor count as none, because tests cause that many.
func factor(loadavg string, processors int) float64 {
	first, _, _ := strings.Cut(loadavg, " ")
	load, err := strconv.ParseFloat(first, 64)
	if err != nil {
		return 1
	}
	return min(max(load/float64(3*processors), 1), most)
}

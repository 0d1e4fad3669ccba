// Package property configures property tests that use pgregory.net/rapid.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
package property

import (
	"flag"
	"os"
	"strings"
)

// FixSeed makes the property tests of a package repeatable by default. Call it first in TestMain.
//
// Any -rapid flag or RAPID_ environment variable restores rapid's own behavior, so a long run such
// as -rapid.checks=10000 explores new random cases.
func FixSeed() {
	flag.Parse()
	configured := false
	flag.Visit(func(f *flag.Flag) { configured = configured || strings.HasPrefix(f.Name, "rapid.") })
	for _, variable := range os.Environ() {
		configured = configured || strings.HasPrefix(variable, "RAPID_")
	}
	if !configured {
		_ = flag.Set("rapid.seed", "1") // This fails only if the package does not use rapid.
	}
}

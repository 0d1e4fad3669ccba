package harness

import (
	"os"
	"strconv"
	"testing"
)

const (
	// UpdateEnv is the name of an environment variable. Tests normally compare their results with
	// stored documents. If the variable is 1, they rewrite those documents instead.
	UpdateEnv = "E2E_UPDATE"

	// StrictEnv is the name of an environment variable. If the variable is 1, a test with a missing
	// prerequisite fails instead of being skipped.
	StrictEnv = "E2E_STRICT"
)

// Long skips a test that takes minutes, unless E2E_LONG is 1.
func Long(t *testing.T) {
	t.Helper()
	if os.Getenv("E2E_LONG") != "1" {
		t.Skip("takes minutes: set E2E_LONG=1")
	}
}

// Needs skips the test if err, the result of a prerequisite check, is not nil. With E2E_STRICT=1,
// Needs fails the test instead.
func Needs(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		return
	}
	if os.Getenv(StrictEnv) == "1" {
		t.Fatalf("%v, and %s=1", err, StrictEnv)
	}
	t.Skip(err)
}

// EnvNumber returns the value of a numeric environment variable, and whether it is set.
func EnvNumber(t *testing.T, name string) (uint64, bool) {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return 0, false
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n, true
}

// ReadFile returns the contents of a file, and fails the test if it cannot be read.
func ReadFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

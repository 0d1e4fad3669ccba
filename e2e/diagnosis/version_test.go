package diagnosis

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

// buildOlderVersion builds the current source with a lower version number. The last release will
// not do, because it may have the same number as this version.
func buildOlderVersion(t *testing.T) (program string) {
	t.Helper()
	file, err := filepath.Abs("../../internal/version/version.go")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	changed, overlay, program := filepath.Join(dir, "version.go"), filepath.Join(dir, "overlay.json"),
		filepath.Join(dir, "raftlookupd")
	replace, err := json.Marshal(map[string]any{"Replace": map[string]string{file: changed}})
	older := strings.Replace(string(source), `"`+version.Binary+`"`, `"0.0.1"`, 1)
	if err := errors.Join(err, os.WriteFile(changed, []byte(older), 0o600),
		os.WriteFile(overlay, replace, 0o600)); err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-overlay",
		overlay, "-o", program, "./cmd/raftlookupd")
	build.Dir = "../.."
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

package release

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestImageHasTheLicences builds the image from a clean checkout, as make image does, but under a
// name of its own.
func TestImageHasTheLicences(t *testing.T) {
	if _, err := output(exec.Command("docker", "info")); err != nil {
		t.Skipf("needs Docker: %v", err)
	}
	from, to, name := checkout(t), t.TempDir(), fmt.Sprintf("raftlookupd-licences-%d", os.Getpid())
	run(t, filepath.Join(from, "scripts/image-files.sh"))
	run(t, "docker", "build", "-q", "-t", name, from)
	t.Cleanup(func() { run(t, "docker", "rmi", name) })
	run(t, "docker", "create", "--name", name, name)
	t.Cleanup(func() { run(t, "docker", "rm", "-v", name) })
	run(t, "docker", "cp", name+":/usr/share/doc/raftlookupd/.", to)
	for file, want := range map[string]string{
		"copyright":                "Permission is hereby granted",
		"THIRD-PARTY-LICENSES.txt": "Licence: MPL-2.0\nSource: https://pkg.go.dev/github.com/hashicorp/raft@v",
	} {
		if text, err := os.ReadFile(filepath.Join(to, file)); !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", file, want, err)
		}
	}
}

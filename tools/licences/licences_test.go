package licences

import (
	"os/exec"
	"strings"
	"testing"
)

func TestGOROOTWithoutALicence(t *testing.T) {
	modules, err := Modules(func(args ...string) ([]byte, error) {
		if args[0] == "env" {
			return []byte("go1.26.0\n" + t.TempDir() + "\n"), nil
		}
		cmd := exec.Command("go", args...)
		cmd.Dir = "../.."
		return cmd.Output()
	})
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(Text(modules)), "\nstdlib 1.26.0\nLicence: BSD-3-Clause\n")
	if !strings.Contains(text, "The Go Authors") {
		t.Errorf("the standard library has the license %q", text)
	}
}

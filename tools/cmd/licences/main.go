// Command licences prints the licenses of the modules that are linked into the programs for GOOS and
// GOARCH. It must run in the root of the repository. make image does that.
package main

import (
	"fmt"
	"os"
	"os/exec"

	"github.com/raftlookupd/raftlookupd/tools/licences"
)

func main() {
	modules, err := licences.Modules(func(args ...string) ([]byte, error) {
		cmd := exec.Command("go", args...)
		cmd.Stderr = os.Stderr
		return cmd.Output()
	})
	if err == nil {
		_, err = os.Stdout.Write(licences.Text(modules))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "licences:", err)
		os.Exit(1)
	}
}

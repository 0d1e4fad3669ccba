package bench

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const rootModule = "github.com/raftlookupd/raftlookupd"

// programs holds the paths of the built binaries.
type programs struct {
	nsqlookupd, raftlookupd, nsqd string
	goVersion                     string
}

// build builds the programs with the same Go version and the flags of `make build`.
func build(ctx context.Context, dir string) (programs, error) {
	p := programs{
		nsqlookupd:  filepath.Join(dir, nsqlookupd),
		raftlookupd: filepath.Join(dir, raftlookupd),
		nsqd:        filepath.Join(dir, "nsqd"),
	}
	root, err := goCommand(ctx, ".", "list", "-m", "-f", "{{.Dir}}", rootModule)
	if err != nil {
		return p, fmt.Errorf("run this inside the repository: %w", err)
	}
	if p.goVersion, err = goCommand(ctx, root, "env", "GOVERSION"); err != nil {
		return p, err
	}
	for _, b := range []struct{ dir, output, pkg string }{
		// The e2e module pins the version of NSQ.
		{filepath.Join(root, "e2e"), p.nsqlookupd, "github.com/nsqio/nsq/apps/nsqlookupd"},
		{filepath.Join(root, "e2e"), p.nsqd, "github.com/nsqio/nsq/apps/nsqd"},
		{root, p.raftlookupd, "./cmd/raftlookupd"},
	} {
		if _, err := goCommand(ctx, b.dir, "build", "-trimpath", "-buildvcs=false", "-o", b.output, b.pkg); err != nil {
			return p, err
		}
	}
	return p, nil
}

func goCommand(ctx context.Context, dir string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}

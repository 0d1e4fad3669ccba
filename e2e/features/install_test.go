package features

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestGoInstall runs `go install …@version` into an empty GOPATH, with a bare clone standing in for
// the public repository, and checks that the installed programs work. It recompiles everything and
// only a change to go.mod can break it, so it needs E2E_LONG=1.
func TestGoInstall(t *testing.T) {
	if os.Getenv("E2E_LONG") != "1" {
		t.Skip("run with `make install-check`")
	}
	t.Parallel()
	const module = "github.com/raftlookupd/raftlookupd"
	dir := t.TempDir()
	bare, config := filepath.Join(dir, "bare.git"), filepath.Join(dir, "gitconfig")
	// Without tags, the version names the commit even if that commit is a release.
	command(t, nil, "git", "clone", "-q", "--bare", "--no-tags", "--no-hardlinks", "../..", bare)
	head := strings.TrimSpace(command(t, nil, "git", "--git-dir", bare, "rev-parse", "HEAD"))
	if err := os.WriteFile(config,
		[]byte("[url \"file://"+bare+"\"]\n\tinsteadOf = https://"+module+"\n[safe]\n\tdirectory = *\n"),
		0o600); err != nil {
		t.Fatal(err)
	}
	// Use the existing module cache as a proxy, so that dependencies are not downloaded again.
	known := strings.TrimSpace(command(t, nil, "go", "env", "GOMODCACHE"))
	proxies := strings.TrimSpace(command(t, nil, "go", "env", "GOPROXY"))
	env := append(os.Environ(), "GOPATH="+filepath.Join(dir, "go"), "GOMODCACHE=", "GOBIN=",
		"GOFLAGS=-modcacherw -trimpath", "CGO_ENABLED=0", "GIT_CONFIG_GLOBAL="+config, "GOPRIVATE="+module,
		"GOPROXY=file://"+filepath.Join(known, "cache", "download")+","+proxies)
	command(t, env, "go", "install", module+"/cmd/...@"+head)

	bin := filepath.Join(dir, "go", "bin")
	if said := command(t, nil, filepath.Join(bin, "raftlookupd"), "-version"); !strings.Contains(said,
		"-"+head[:12]+" (built w/go") {
		t.Errorf("unexpected version %s, from %s", said, head)
	}
	r := harness.NewRaftlookupd(t)
	r.Bin = filepath.Join(bin, "raftlookupd")
	r.Start(t)
	harness.MustConnect(t, r, "first", "orders archive")
	if topics := command(t, nil, filepath.Join(bin, "lookupctl"), "--addr", r.HTTP, "topics"); topics != "orders\n" {
		t.Errorf("topics %q", topics)
	}
}

// command runs a program and returns its standard output. A nil env inherits this process's
// environment.
func command(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = env
	out, err := cmd.Output()
	if err != nil {
		var said []byte
		if exit, is := err.(*exec.ExitError); is {
			said = exit.Stderr
		}
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, said)
	}
	return string(out)
}

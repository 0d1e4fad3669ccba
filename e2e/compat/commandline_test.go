package compat

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// TestCommandLine checks flags, configuration file, environment variables and exit codes.
func TestCommandLine(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	t.Run("version", testVersion)
	t.Run("bad usage", testBadUsage)
	t.Run("nsqlookupd's flags", testFlags)
	t.Run("nsqlookupd's example file", testExampleFile)
	t.Run("order of sources", testSources)
	t.Run("signals", testSignals)
	t.Run("data path in use", testDataPathInUse)
	t.Run("data path of another replica", testDataPathOfAnother)
	t.Run("port in use", testPortInUse)
	t.Run("recover a data path in use", testRecoverInUse)
	t.Run("healthcheck", testHealthcheck)
}

func testVersion(t *testing.T) {
	for _, flag := range []string{"-version", "--version"} {
		p := harness.StartProcess(t, "raftlookupd", harness.Programs.Raftlookupd, flag)
		code := p.WaitExit(t)
		if out := p.Stdout.String(); code != 0 || !regexp.MustCompile(`^raftlookupd v\d+\.\d+\.\d+`).MatchString(out) {
			t.Errorf("%s: exit code %d, wrote %q", flag, code, out)
		}
	}
}

// writeFile writes text to a new file.
func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// testRecoverInUse checks that recover rejects a running replica's data path, and a directory that
// is not a data path.
func testRecoverInUse(t *testing.T) {
	r := harness.NewReplica(t, "r1")
	r.Start(t)
	expectFailure(t,
		harness.StartProcess(t, "recover", harness.Programs.Raftlookupd, "recover", "-data-path", r.DataPath, "-yes"),
		1, "in use")
	empty := t.TempDir()
	expectFailure(t,
		harness.StartProcess(t, "recover", harness.Programs.Raftlookupd, "recover", "-data-path", empty, "-yes"),
		1, "holds no replica")
	if entries, err := os.ReadDir(empty); err != nil || len(entries) > 0 {
		t.Errorf("files were left behind: %v, error %v", entries, err)
	}
	if _, err := r.Status(); err != nil {
		t.Error(err)
	}
}

// testHealthcheck passes -http-address to healthcheck through each source that the daemon supports.
func testHealthcheck(t *testing.T) {
	l := harness.StartRaftlookupd(t)
	inFile := writeFile(t, fmt.Sprintf("http_address = %q\n", l.HTTP))
	for _, tt := range []struct{ args, env []string }{
		{args: []string{l.HTTP}},
		{args: []string{"http://" + l.HTTP + "/readyz"}},
		{args: []string{"-http-address", l.HTTP}},
		{args: []string{"-config", inFile}},
		{env: []string{"RAFTLOOKUPD_HTTP_ADDRESS=" + l.HTTP}},
		{args: []string{"-h"}},
	} {
		p := harness.StartProcessEnv(t, tt.env, "healthcheck", harness.Programs.Raftlookupd,
			append([]string{"healthcheck"}, tt.args...)...)
		if code := p.WaitExit(t); code != 0 {
			t.Errorf("%v %v: exit code %d, %s", tt.env, tt.args, code, p.Stderr.String())
		}
	}
	expectFailure(t,
		harness.StartProcess(t, "healthcheck", harness.Programs.Raftlookupd, "healthcheck", harness.FreeAddress(t)),
		1, "connection refused")
}

func testBadUsage(t *testing.T) {
	tests := []struct {
		// names is the text by which the error must identify the mistake.
		name, names string
		args        []string
		env         []string
	}{
		{name: "unknown flag", names: "no-such-flag", args: []string{"-no-such-flag"}},
		{name: "malformed duration", names: "tombstone-lifetime", args: []string{"-tombstone-lifetime", "soon"}},
		{name: "malformed number", names: "register-window", args: []string{"-register-window", "many"}},
		{name: "negative number", names: "register-window", args: []string{"-register-window", "-1"}},
		{name: "unknown log level", names: "log-level", args: []string{"-log-level", "loud"}},
		{name: "address without a port", names: "tcp-address", args: []string{"-tcp-address", "localhost"}},
		{
			name:  "grace shorter than isolation",
			names: "replica-grace",
			args:  []string{"-replica-grace", "1s", "-isolation-timeout", "2s"},
		},
		{name: "argument", names: "stray", args: []string{"stray"}},
		{name: "unknown command", names: "healthcheck and recover", args: []string{"recovr"}},
		{
			name:  "seconds taken as milliseconds",
			names: `raft_timeout: must be from 50ms to 10s, not 5ms`,
			args:  []string{"-config", writeFile(t, "raft_timeout = 5\n")},
		},
		{name: "healthcheck of no address", names: "is not an address", args: []string{"healthcheck", "a:b:c"}},
		{name: "recover without a data path", names: "-data-path", args: []string{"recover"}},
		{name: "recover with an unknown flag", names: "-no-such-flag", args: []string{"recover", "-no-such-flag"}},
		{
			name:  "recover with an argument",
			names: "stray",
			args:  []string{"recover", "-data-path", "/nonexistent", "stray"},
		},
		{name: "unknown consistency", names: "read-consistency", args: []string{"-read-consistency", "quorum"}},
		{name: "no such file", names: "nothing.toml", args: []string{"-config", "/nonexistent/nothing.toml"}},
		{name: "misspelled key", names: "max_topic:", args: []string{"-config", writeFile(t, "max_topic = 1\n")}},
		{name: "malformed file", names: "config.toml", args: []string{"-config", writeFile(t, "tcp_address = \n")}},
		{
			name:  "malformed value in the file",
			names: "tombstone_lifetime",
			args:  []string{"-config", writeFile(t, "tombstone_lifetime = \"soon\"\n")},
		},
		{
			name:  "malformed value in the environment",
			names: "RAFTLOOKUPD_TOMBSTONE_LIFETIME",
			env:   []string{"RAFTLOOKUPD_TOMBSTONE_LIFETIME=soon"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			p := harness.StartProcessEnv(t, tt.env, "raftlookupd", harness.Programs.Raftlookupd, tt.args...)
			expectFailure(t, p, exitBadSettings, tt.names)
		})
	}
}

// expectFailure checks that p exits with code and writes a single line to stderr, which contains
// names.
func expectFailure(t *testing.T, p *harness.Process, code int, names string) {
	t.Helper()
	if got := p.WaitExit(t); got != code {
		t.Errorf("exit code %d, want %d", got, code)
	}
	text := strings.TrimSpace(p.Stderr.String())
	// A flag, its config key and its environment variable are three spellings of one name.
	if !strings.Contains(spelling(text), spelling(names)) || strings.Contains(text, "\n") {
		t.Errorf("wrote %q, want one line with %q", text, names)
	}
}

func spelling(text string) string { return strings.ReplaceAll(strings.ToLower(text), "_", "-") }

func testFlags(t *testing.T) {
	l := harness.StartRaftlookupd(t, "-log-prefix", "[prefix] ", "-verbose", "--log-level=debug",
		"--inactive-producer-timeout=5m0s", "-tombstone-lifetime", "45s")
	if text := l.Stderr.String(); !strings.HasPrefix(text, "[prefix] ") {
		t.Errorf("log begins %.80q", text)
	}
	for _, line := range []string{"TCP: listening on " + l.TCP, "HTTP: listening on " + l.HTTP} {
		// The log is written asynchronously.
		harness.Eventually(t, harness.Timeout, func() error {
			if !strings.Contains(l.Stderr.String(), line) {
				return fmt.Errorf("nothing logged like %q", line)
			}
			return nil
		})
	}
}

// testExampleFile starts a replica with NSQ's example configuration file, overriding its ports with
// flags.
func testExampleFile(t *testing.T) {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/nsqio/nsq").Output()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(strings.TrimSpace(string(dir)), "contrib", "nsqlookupd.cfg.example")
	l := harness.StartRaftlookupd(t, "-config", file)
	if err := l.Post("/topic/create?topic=t"); err != nil {
		t.Error(err)
	}
}

// testSources checks the precedence of settings: flags override environment variables, which
// override the file.
func testSources(t *testing.T) {
	flag, env, file := harness.FreeAddress(t), harness.FreeAddress(t), harness.FreeAddress(t)
	config := writeFile(t, fmt.Sprintf("http_address = %q\nlog_prefix = \"[file] \"\n", file))
	inEnv := []string{"RAFTLOOKUPD_HTTP_ADDRESS=" + env, "RAFTLOOKUPD_LOG_PREFIX=[env] "}
	tests := []struct {
		name, http, prefix string
		env, args          []string
	}{
		{name: "file", http: file, prefix: "[file] "},
		{name: "environment", http: env, prefix: "[env] ", env: inEnv},
		{name: "flag", http: flag, prefix: "[env] ", env: inEnv, args: []string{"-http-address", flag}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			args := append(tt.args, "-config", config, "-tcp-address", harness.FreeAddress(t),
				"-data-path", t.TempDir(),
				"-cluster-address", harness.FreeAddress(t), "-gossip-address", harness.FreeAddress(t),
				"-broadcast-address", "127.0.0.1")
			p := harness.StartProcessEnv(t, tt.env, "raftlookupd", harness.Programs.Raftlookupd, args...)
			l := &harness.Lookupd{Process: p, HTTP: tt.http, Client: harness.NewHTTPClient(), ReadyPath: "/readyz"}
			defer l.Client.CloseIdleConnections()
			harness.Eventually(t, harness.Timeout, l.Serving)
			if text := p.Stderr.String(); !strings.HasPrefix(text, tt.prefix) {
				t.Errorf("log begins %.80q, want %q", text, tt.prefix)
			}
		})
	}
}

func testSignals(t *testing.T) {
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
		l := harness.StartRaftlookupd(t)
		// Neither a connected nsqd nor a silent client may delay the exit.
		harness.MustConnect(t, l, "nsqd-s", "t c")
		silent, err := nsqdconn.Dial(l.TCP)
		if err != nil {
			t.Fatal(err)
		}
		defer silent.Close()
		if code := l.Stop(t, sig); code != 0 {
			t.Errorf("exit code after %v is %d", sig, code)
		}
	}
}

// expectStartFailure starts a replica that must exit with an error that contains names. The log
// level suppresses all other output.
func expectStartFailure(t *testing.T, l *harness.Lookupd, names string, more ...string) {
	t.Helper()
	args := append(append(l.Args, "-log-level", "fatal"), more...)
	expectFailure(t, harness.StartProcess(t, "raftlookupd", l.Bin, args...), 1, names)
}

func testDataPathInUse(t *testing.T) {
	first, second := harness.StartRaftlookupd(t), harness.NewRaftlookupd(t)
	expectStartFailure(t, second, dataPath(t, first), "-data-path", dataPath(t, first))
	if err := first.Serving(); err != nil {
		t.Errorf("the first: %v", err)
	}
}

// dataPath returns the replica's -data-path.
func dataPath(t *testing.T, l *harness.Lookupd) string {
	t.Helper()
	for i, arg := range l.Args {
		if arg == "-data-path" {
			return l.Args[i+1]
		}
	}
	t.Fatal("no -data-path")
	return ""
}

func testDataPathOfAnother(t *testing.T) {
	l := harness.StartRaftlookupd(t)
	l.Stop(t, syscall.SIGTERM)
	expectStartFailure(t, l, `r1`, "-name", "other")
	// The rejected start must have left the data path usable.
	l.Start(t)
}

func testPortInUse(t *testing.T) {
	for _, flag := range []string{"-tcp-address", "-http-address"} {
		t.Run(flag, func(t *testing.T) {
			taken, err := net.Listen("tcp", harness.FreeAddress(t))
			if err != nil {
				t.Fatal(err)
			}
			defer taken.Close()
			expectStartFailure(t, harness.NewRaftlookupd(t), taken.Addr().String(), flag, taken.Addr().String())
		})
	}
}

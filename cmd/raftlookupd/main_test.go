package main

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/logging"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

func TestRecoverTakesOneDataPath(t *testing.T) {
	empty := t.TempDir()
	for second, want := range map[string]int{t.TempDir(): exitUsage, empty + "/": exitFailed} {
		err := recoverCluster([]string{"-data-path", empty, "-data-path", second}, io.Discard, io.Discard)
		if got := exitCode(io.Discard, err); got != want {
			t.Errorf("%s: exit code %d, want %d: %v", second, got, want, err)
		}
	}
}

// The supervisor gives up only if a file is wrong, and not if the system has failed to read it.
func TestSettingsExitCodeIsForLastingFaults(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs a file that cannot be read")
	}
	args := []string{"-settings-exit-code=78"}
	for cause, want := range map[error]int{syscall.ENFILE: 1, syscall.ESTALE: 1, syscall.EACCES: 78} {
		if got := settingsExitCode(args, &fs.PathError{Err: cause}, 1); got != want {
			t.Errorf("%v: exit code %d, want %d", cause, got, want)
		}
	}
	const unreadable = "/proc/self/mem" // Reading its first page fails with EIO.
	stderr := logging.NewBuffer(io.Discard, logBufferBytes)
	defer stderr.Close(flushTimeout)
	for flag, want := range map[string]int{
		"-config=" + unreadable:               exitUsage,
		"-auth-file=" + unreadable:            exitFailed,
		"-config=" + t.TempDir() + "/none":    78,
		"-auth-file=" + t.TempDir() + "/none": 78,
	} {
		if got := run(append(args, flag, "-data-path="+t.TempDir(), "-tcp-address=127.0.0.1:0",
			"-http-address=127.0.0.1:0"), stderr); got != want {
			t.Errorf("%s: exit code %d, want %d", flag, got, want)
		}
	}
}

// Each start logs the version and a warning about an unknown key, and then fails because a file is missing.
func TestLogSettings(t *testing.T) {
	const failure = `raftlookupd: .*\n$`
	for _, c := range []struct{ name, flag, variable, key, want string }{
		{name: "default", want: `^\[nsqlookupd\] .* WARNING: .*\n(\[nsqlookupd\] .* INFO: .*\n)+`},
		{name: "prefix", flag: "-log-prefix=east ", want: `^(east \d.*\n){2,}`},
		{name: "format", flag: "-log-format=json", want: `^(\{".*\}\n){2,}`},
		{name: "level", flag: "-log-level=warn", want: `^.* WARNING: .*\n`},
		{name: "level in a variable", variable: "fatal", want: `^`},
		{name: "level in the file", key: `log_level = "error"`, want: `^`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv("RAFTLOOKUPD_LOG_LEVEL", c.variable)
			dir := t.TempDir()
			file := filepath.Join(dir, "raftlookupd.toml")
			if err := os.WriteFile(file, []byte("colour = 1\n"+c.key), 0o600); err != nil {
				t.Fatal(err)
			}
			args := []string{"-config=" + file, "-auth-file=" + filepath.Join(dir, "none"), "-data-path=" + dir,
				"-tcp-address=127.0.0.1:0", "-http-address=127.0.0.1:0", "-broadcast-address=127.0.0.1"}
			if c.flag != "" {
				args = append(args, c.flag)
			}
			var log strings.Builder
			stderr := logging.NewBuffer(&log, logBufferBytes)
			run(args, stderr)
			if err := stderr.Close(eventually.Soon); err != nil {
				t.Fatal(err)
			}
			if !regexp.MustCompile(c.want + failure).MatchString(log.String()) {
				t.Errorf("the log does not match %s:\n%s", c.want+failure, &log)
			}
		})
	}
}

func TestRecoverWritesOnlyWithYes(t *testing.T) {
	var dir string
	simulation.Run(t, 1, func(w *simulation.World) {
		r := w.StartCluster(1)[0]
		w.Must(r.Stop())
		dir = trees.Copy(t, r.DataPath())
	})
	t.Chdir(dir)
	for args, writes := range map[string]bool{
		"-data-path .":               false,
		"-data-path . -yes=false":    false,
		"-data-path . -yes false":    false,
		"-data-path . -yes -help":    false,
		"-data-path . -yes -dry-run": false,
		"-yes":                       false,
		"-data-path . -yes":          true,
	} {
		before := trees.Read(t, dir)
		err := recoverCluster(strings.Fields(args), io.Discard, io.Discard)
		if changed := trees.Difference(before, trees.Read(t, dir)); (changed != "") != writes {
			t.Errorf("%s: changed %q, error %v", args, changed, err)
		}
	}
}

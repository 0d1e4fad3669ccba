package compat

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// exitBadSettings is raftlookupd's exit code for invalid settings.
const exitBadSettings = 2

// setup is one way in which people configure nsqlookupd or raftlookupd in practice.
type setup struct {
	name string
	// file is the content of the -config file, or "" for none. The words TCP and HTTP in it and in
	// args are replaced with the listen addresses.
	file      string
	args, env []string
	// warns is a substring of the single expected warning, or "" if there must be none.
	warns string
	// oursOnly marks a setup with which nsqlookupd does not start.
	oursOnly bool
}

const addressesInFile = "tcp_address = \"TCP\"\nhttp_address = \"HTTP\"\n"

func acceptedSetups() []setup {
	flags := func(more ...string) []string {
		return append([]string{"-tcp-address=TCP", "-http-address=HTTP", "-broadcast-address=127.0.0.1"}, more...)
	}
	return []setup{
		{
			name:  "a key with a dash",
			file:  "log-level = \"info\"\n" + addressesInFile,
			warns: "line 1: log-level: taken as log_level",
		},
		{
			name:  "keys of other programs",
			file:  addressesInFile + "pid_dir = \"/run/x\"\nmax_topics_per_user = 3\n",
			warns: "pid_dir (line 3), max_topics_per_user (line 4)",
		},
		{
			name:  "tables of other programs",
			file:  addressesInFile + "[nsqd]\ndata_path = \"/x\"\n[a.b.c]\nd = [{e = 1}]\n",
			warns: "nsqd (line 3), a (line 5)",
		},
		{
			name:  "milliseconds",
			file:  "replica_grace = 45000\n" + addressesInFile,
			warns: `replica_grace: 45000 has no unit and means 45s`,
		},
		{name: "a byte order mark", file: "\ufeff" + addressesInFile},
		{name: "a boolean flag with a separate value", args: flags("--verbose", "true"), warns: "write --verbose=true"},
		{name: "a stray argument", args: flags("start"), warns: `["start"]`},
		{
			name:  "unparsed shell redirections",
			args:  flags(">>/var/log/lookup.log", "2>&1", "&"),
			warns: `[">>/var/log/lookup.log" "2>&1" "&"]`,
		},
		{name: "an empty argument", args: flags(""), warns: `[""]`},
		{name: "an empty value", args: flags("--broadcast-address="), warns: "--broadcast-address: is empty"},
		{name: "an empty file name", args: flags("-config=", "/etc/none.cfg"), warns: `["/etc/none.cfg"]`},
		{
			name:     "the program's name twice",
			args:     append([]string{"/nsqlookupd"}, flags()...),
			oursOnly: true,
		},
		{
			name:  "quotes from an env file",
			args:  flags(),
			env:   []string{`RAFTLOOKUPD_TOMBSTONE_LIFETIME="30s"`},
			warns: "RAFTLOOKUPD_TOMBSTONE_LIFETIME: ignoring the quotes",
		},
		{
			name: "variables of a Docker link",
			args: flags(),
			env: []string{"RAFTLOOKUPD_NAME=/web/raftlookupd", "RAFTLOOKUPD_PORT_4160_TCP=tcp://172.17.0.2:4160",
				"RAFTLOOKUPD_ENV_PATH=/bin"},
		},
		{name: "a URL", args: flags("-broadcast-address=http://127.0.0.1:4161"), warns: "is taken as 127.0.0.1"},
		{name: "a port", args: flags("-broadcast-address=127.0.0.1:4160"), warns: "is taken as 127.0.0.1"},
		{
			name:  "a short timeout",
			args:  flags("-inactive-producer-timeout=20s"),
			warns: "nsqds send a PING every 15 seconds",
		},
	}
}

// TestAcceptedSetups starts both programs with each setup, and checks that a real nsqd can register
// and a consumer can find it.
func TestAcceptedSetups(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	for _, s := range acceptedSetups() {
		t.Run(s.name, func(t *testing.T) {
			l := s.start(t, harness.NewRaftlookupd(t), "-name=r1", "-data-path="+t.TempDir(),
				"-cluster-address="+harness.FreeAddress(t), "-gossip-address="+harness.FreeAddress(t))
			checkDiscovery(t, l)
			wantWarning(t, l, s.warns)
			if !s.oursOnly {
				checkDiscovery(t, s.start(t, harness.NewLookupd(t, "nsqlookupd", harness.Program("nsqlookupd"), nil)))
			}
		})
	}
}

// start starts l with the setup's file, arguments and environment. The flags in first precede the
// setup's arguments.
func (s setup) start(t *testing.T, l *harness.Lookupd, first ...string) *harness.Lookupd {
	t.Helper()
	own := strings.NewReplacer("TCP", l.TCP, "HTTP", l.HTTP)
	l.Args = nil
	for _, arg := range s.args {
		l.Args = append(l.Args, own.Replace(arg))
	}
	if s.file != "" {
		l.Args = append(l.Args, "-config", writeFile(t, own.Replace(s.file)))
	}
	// This setup must keep its first argument, which is not a flag.
	if s.oursOnly {
		l.Args = append(l.Args, first...)
	} else {
		l.Args = append(first, l.Args...)
	}
	l.Process = harness.StartProcessEnv(t, s.env, l.Name, l.Bin, l.Args...)
	harness.Eventually(t, harness.Timeout, l.Serving)
	return l
}

// checkDiscovery checks that an nsqd registers at l and that a consumer of l receives its message.
func checkDiscovery(t *testing.T, l *harness.Lookupd) {
	t.Helper()
	n := harness.StartNsqd(t, l)
	if err := n.Publish("events", "hello"); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error { return l.HasProducers("events", n.TCP) })
	in := harness.StartConsumer(t, l, "events", "c")
	harness.Eventually(t, harness.Timeout, func() error { return in.Has([]string{"hello"}) })
}

var warningLine = regexp.MustCompile(`(?m)^.*WARNING: .*$`)

// wantWarning checks that l logged exactly one startup warning, which contains text, or none if
// text is empty.
func wantWarning(t *testing.T, l *harness.Lookupd, text string) {
	t.Helper()
	before, _, _ := strings.Cut(l.Stderr.String(), "listening on")
	got := warningLine.FindAllString(before, -1)
	if text == "" && len(got) > 0 || text != "" && (len(got) != 1 || !strings.Contains(got[0], text)) {
		t.Errorf("warnings %q, want one with %q", got, text)
	}
}

// TestRejectedSetups checks that an invalid setup produces one line that locates the mistake and
// suggests a fix. `raftlookupd config` and `lookupctl doctor` must report the same.
func TestRejectedSetups(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	for _, s := range []setup{
		{
			name:  "a misspelled security key",
			file:  "\nallow_nsdq = \"10.0.0.0/8\"",
			warns: "line 2: allow_nsdq: did you mean allow_nsqd?",
		},
		{
			name:  "a misspelled flag",
			args:  []string{"-allow-nsdq=10.0.0.0/8"},
			warns: "-allow-nsdq: no such flag: did you mean -allow-nsqd?",
		},
		{
			name:  "a misspelled variable",
			env:   []string{"RAFTLOOKUPD_ALLOW_NSDQ=x"},
			warns: "did you mean RAFTLOOKUPD_ALLOW_NSQD?",
		},
		{
			name:  "no quotes",
			file:  "http_address = 127.0.0.1:4161",
			warns: `line 1: TOML needs quotes around this value: write http_address = "127.0.0.1:4161"`,
		},
		{
			name:  "YAML",
			file:  "http_address: 127.0.0.1:4161",
			warns: `line 1: this looks like YAML, but the file must be TOML: write http_address = "127.0.0.1:4161"`,
		},
		{
			name:  "a home directory",
			args:  []string{"-data-path=~/x"},
			env:   []string{"HOME=/home/me"},
			warns: "-data-path: ~ is not expanded here: write /home/me/x",
		},
		{
			name:  "an unexpanded shell variable",
			env:   []string{"RAFTLOOKUPD_DATA_PATH=$HOME/x", "HOME=/home/me"},
			warns: "RAFTLOOKUPD_DATA_PATH: $HOME is not expanded here: write /home/me/x",
		},
		{
			name:  "a trailing space",
			args:  []string{"-data-path=x "},
			warns: `-data-path: leading or trailing whitespace in "x ": write x`,
		},
		{
			name:  "a command",
			args:  []string{"-broadcast-address=$(hostname)"},
			warns: "-broadcast-address: $(hostname) is not expanded here: write ",
		},
		{name: "a security key with a similar name", file: "auth_path = \"a\"", warns: "did you mean auth_file?"},
		{name: "an en dash", args: []string{"–auth-file", "a"}, warns: "did you mean -auth-file?"},
	} {
		t.Run(s.name, func(t *testing.T) {
			const free = "127.0.0.1:0"
			args := append([]string{"-tcp-address", free, "-http-address", free, "-cluster-address",
				free, "-gossip-address", free}, s.args...)
			if s.file != "" {
				args = append(args, "-config", writeFile(t, s.file))
			}
			for _, command := range [][]string{nil, {"config"}} {
				expectFailure(t, harness.StartProcessEnv(t, s.env, "raftlookupd", harness.Programs.Raftlookupd,
					append(command, args...)...), exitBadSettings, s.warns)
			}
			doctor := harness.StartProcessEnv(t, s.env, "doctor", harness.Programs.Lookupctl,
				append([]string{"doctor", "--"}, args...)...)
			if code := doctor.WaitExit(t); code != 1 || !strings.Contains(doctor.Stdout.String(), s.warns) {
				t.Errorf("doctor: exit code %d, %s", code, doctor.Stdout.String())
			}
		})
	}
}

// examplesOf returns the directory with the example configuration files of an NSQ release.
func examplesOf(t *testing.T, version string) string {
	t.Helper()
	out, err := exec.Command("go", "mod", "download", "-json", "github.com/nsqio/nsq@"+version).Output()
	var module struct{ Dir string }
	if err != nil || json.Unmarshal(out, &module) != nil {
		t.Fatalf("download NSQ %s: %v, %s", version, err, out)
	}
	return filepath.Join(module.Dir, "contrib")
}

var exampleKey = regexp.MustCompile(`(?m)^(?:# ?)?([a-z0-9_-]+) = `)

// TestExampleFilesOfNSQ starts a replica with the nsqlookupd example file of each NSQ release. It
// also checks that the keys from nsqd's and nsqadmin's example files are tolerated, because people
// share one file among all three programs.
func TestExampleFilesOfNSQ(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	for _, version := range []string{"v1.1.0", "v1.2.0", "v1.3.0"} {
		dir := examplesOf(t, version)
		checkDiscovery(t, harness.StartRaftlookupd(t, "-config", filepath.Join(dir, "nsqlookupd.cfg.example")))
		own, err := os.ReadFile("../../docs/raftlookupd.example.toml")
		if err != nil {
			t.Fatal(err)
		}
		known := exampleKey.FindAllStringSubmatch(string(own), -1)
		foreign := map[string]bool{}
		for _, name := range []string{"nsqd.cfg.example", "nsqadmin.cfg.example"} {
			text, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			for _, key := range exampleKey.FindAllStringSubmatch(string(text), -1) {
				underscored := strings.ReplaceAll(key[1], "-", "_")
				foreign[underscored] = !slices.ContainsFunc(known, func(k []string) bool { return k[1] == underscored })
			}
		}
		var text strings.Builder
		for key, isForeign := range foreign {
			if isForeign {
				fmt.Fprintf(&text, "%s = \"x\"\n", key)
			}
		}
		p := harness.StartProcess(t, "config", harness.Programs.Raftlookupd, "config", writeFile(t, text.String()))
		if code := p.WaitExit(t); code != 0 || strings.Count(text.String(), "\n") < 30 {
			t.Errorf("%s: exit code %d, %s", version, code, p.Stderr.String())
		}
	}
}

// TestConfigCommand starts a replica from the output of `raftlookupd config`. It then breaks the
// auth file, and checks that the command fails in the same way as a start does.
func TestConfigCommand(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	l := harness.NewRaftlookupd(t, "-max-topics=1")
	auth := filepath.Join(t.TempDir(), "auth.toml")
	write := func(text string) {
		if err := os.WriteFile(auth, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("[[entry]]\nname = \"anonymous\"\nmay = [\"read\", \"write\"]\n")
	args := append([]string{"config", "-auth-file", auth}, l.Args...)
	shown := harness.StartProcess(t, "config", harness.Programs.Raftlookupd, args...)
	if code := shown.WaitExit(t); code != 0 || shown.Stderr.String() != "" {
		t.Fatalf("exit code %d, %s", code, shown.Stderr.String())
	}
	l.Args = []string{"-config", writeFile(t, shown.Stdout.String())}
	l.Start(t)
	if err := l.Post("/topic/create?topic=" + url.QueryEscape("first")); err != nil {
		t.Error(err)
	}
	if err := l.Post("/topic/create?topic=second"); err == nil {
		t.Error("max_topics has no effect")
	}
	write("[[entry]]\nname = \"anonymous\"\n")
	start := harness.StartProcess(t, "raftlookupd", harness.Programs.Raftlookupd, args[1:]...)
	code := start.WaitExit(t)
	if broken := harness.StartProcess(t, "config", harness.Programs.Raftlookupd, args...); code == 0 ||
		broken.WaitExit(t) != code || !strings.Contains(broken.Stderr.String(), "may is empty") {
		t.Errorf("the daemon exits with %d; config reports %s", code, broken.Stderr.String())
	}
}

package ctl

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestNormalizeFlags(t *testing.T) {
	for args, want := range map[string]string{
		"-addr a -output json topics":         "--addr a --output json topics",
		"topics -addr=a -timeout 1s":          "topics --addr=a --timeout 1s",
		"-addr a history -follow -limit 3":    "--addr a history --follow --limit 3",
		"apply -file x -dry-run -prune=false": "apply --file x --dry-run --prune=false",
		"can-restart -wait -single r1":        "can-restart --wait --single r1",
		"snapshot save -force -":              "snapshot save --force -",
		"-help":                               "--help",
		"-version":                            "--version",
		"topics -adr a":                       "topics --adr a",
		"token create 1d --expires 90d":       "token create 1d --expires 2160h",
		"can-restart -wait=1d12h r1":          "can-restart --wait=24h12h r1",
		"shadow --for 1day --every":           "",

		// These must not change.
		"-o json topics":                 "",
		"-ojson topics":                  "",
		"history -fojson":                "",
		"history -fo -addr":              "",
		"apply -ftopics.toml":            "",
		"apply -force":                   "", // -f with the file name "orce"
		"apply -f -prune":                "",
		"drain n1 --reason -undo":        "",
		"--timeout -1s status":           "",
		"doctor -- -data-path x -addr y": "",
		"topic create -- -addr":          "",
	} {
		want = cmp.Or(want, args)
		if got := strings.Join(normalizeFlags(New(), strings.Fields(args)), " "); got != want {
			t.Errorf("%q became %q, want %q", args, got, want)
		}
	}
}

func TestEveryLongFlagTakesOneDash(t *testing.T) {
	root := New()
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		path := strings.Fields(commandName(cmd))
		cmd.InitDefaultHelpFlag()
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if got := normalizeFlags(root, append(path, "-"+f.Name)); got[len(path)] != "--"+f.Name {
				t.Errorf("-%s became %q", f.Name, got)
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(root)
}

func TestSingleDashFlags(t *testing.T) {
	a := serve(t, routes{"GET /topics": ok(`{"topics":["t"]}`)})
	(&run{}).do(t, "-addr", a.URL, "-output=json", "topics").want(t, exitDone, `{"topics":["t"]}`+"\n", "")
	(&run{}).do(t, "topics", "-adr", a.URL).want(t, exitUsage, "",
		"lookupctl: unknown flag: --adr; see 'lookupctl topics --help'\n")
}

// An accepted command line may still fail later, because the files and the routes do not exist.
func TestNoFlagIsDropped(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"apply -f a -f b --prune":                      `--file takes one value, but got "a" and "b"`,
		"apply -fa -file=b":                            `--file takes one value, but got "a" and "b"`,
		"apply -f a --prune=0 --prune":                 `--prune takes one value, but got "false" and "true"`,
		"apply -f a --dry-run --dry-run=0 --prune":     "--dry-run takes one value",
		"enroll --all --state-file a --state-file b":   "--state-file takes one value",
		"enroll --all --keep --keep=false":             "--keep takes one value",
		"leave --force=false --force":                  "--force takes one value",
		"remove --id 1 --id 2":                         "--id takes one value",
		"remove r1 --id 1 --id=":                       "--id takes one value",
		"snapshot restore a --dry-run --dry-run=false": "--dry-run takes one value",
		"snapshot restore a --force=false --force":     "--force takes one value",
		"snapshot save a --keep 168 --keep 2":          "--keep takes one value",
		"snapshot save a --force=false --force":        "--force takes one value",
		"token create ci --expires 1h --expires 0":     "--expires takes one value",
		"token create ci --expires 1h --expires 2h":    "--expires takes one value",
		"token create ci --expires 2h --expires 1h":    "--expires takes one value",
		"drain n1 --reason --wait":                     "--reason needs a value, but is followed by the flag --wait",
		"drain n1 -reason -wait":                       "--reason needs a value, but is followed by the flag -wait",
		"drain n1 --reason --timeout=1s":               "--reason needs a value",
		"drain n1 --reason -o=json":                    "--reason needs a value",
		"drain n1 --reason -ojson":                     "--reason needs a value",
		"drain n1 --reason -otable":                    "--reason needs a value",
		"drain n1 --reason -h":                         "--reason needs a value",
		"apply -f --dry-run":                           "-f needs a value",
		"history -fo -f":                               "-fo needs a value",
		"tls init r1 --dir --client=a":                 "--dir needs a value",
		"token create ci --topics --expires=1h":        "--topics needs a value",
		"token create ci --topics=":                    "--topics must not be empty",
		"enroll --all --state-file=":                   "--state-file must not be empty",
		"snapshot restore a --topic=":                  "--topic must not be empty",
		"snapshot restore a --topic a\nb":              "--topic got several lines",
		"token create ci --topics a\r\nb":              "--topics got several lines",
		"token create ci --expires -1h":                "--expires must not be negative",

		// These must be accepted.
		"apply -f a --file=a --prune --prune=1":             "",
		"apply -f a --prune --prune=false":                  "",
		"apply -f a --dry-run=false --dry-run":              "",
		"apply -f -":                                        "",
		"remove --id= --id 1":                               "",
		"token create ci --expires 1d --expires 24h":        "",
		"token create ci --expires 0":                       "",
		"token create ci --topics a --topics=":              "",
		"token create ci --topics a,b\n":                    "",
		"drain n1 --reason a\nb":                            "",
		"topics -o table -o json --timeout 1s --timeout 2s": "",
		"drain n1 --reason a --reason=--wait":               "",
		"drain n1 --reason wait":                            "",
		"drain n1 --reason -old-disk":                       "",
		"drain n1 --reason -1":                              "",
		"drain n1 --reason --prune":                         "",
		"topic create to -o json":                           "",
		"channel create -- t --timeout --addr":              "",
	} {
		a := serve(t, routes{})
		r := lookupctl(t, a, strings.Split(line, " ")...)
		if (r.code == exitUsage) != (want != "") || !strings.Contains(r.stderr.String(), want) {
			t.Errorf("%s: exit code %d, %s, want %q", line, r.code, r.stderr.String(), want)
		}
		if calls := append(a.asked("GET"), a.asked("POST")...); want != "" && len(calls) > 0 {
			t.Errorf("%s: sent %q", line, calls)
		}
	}
}

func TestRepeatedFlagsKeepTheirMeaning(t *testing.T) {
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	a := serve(t, routes{"GET /topics": ok(`{"topics":["t"]}`)})
	lookupctl(t, a, "-o", "table", "--timeout", "0", "--token-file", "none",
		"topics", "-ojson", "--timeout", "20s", "--token-file", token).want(t, exitDone, `{"topics":["t"]}`+"\n", "")
	r := today().do(t, "token", "create", "ci", "--topics", "a", "--topics", "b")
	if !strings.Contains(r.stdout.String(), `topics = ["a", "b"]`) {
		t.Errorf("exit code %d, %s\n%s", r.code, r.stderr.String(), r.stdout.String())
	}
}

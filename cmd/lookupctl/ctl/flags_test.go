package ctl

import (
	"cmp"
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

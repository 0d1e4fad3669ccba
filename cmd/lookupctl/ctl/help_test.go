package ctl

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryCommandHasHelpAndExamples(t *testing.T) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		if c.Short == "" || len(c.Long) <= len(c.Short) || !strings.Contains(c.Example, "lookupctl") {
			t.Errorf("%s: its help has no long text or no example", c.CommandPath())
		}
		if c.RunE == nil {
			t.Errorf("%s: does nothing", c.CommandPath())
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	root := New()
	visit(root)
	if n := len(root.Commands()); n < 18 {
		t.Errorf("only %d commands", n)
	}
}

// lookupctl accepts each line of its examples.
func TestExamplesParse(t *testing.T) {
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		for line := range strings.Lines(c.Example) {
			_, line, found := strings.Cut(line, "lookupctl ")
			if !found {
				continue
			}
			line, _, _ = strings.Cut(line, "   ")
			line, _, _ = strings.Cut(line, " |")
			line, _, _ = strings.Cut(line, " >")
			line, _, _ = strings.Cut(line, ")")
			args := strings.Fields(line)
			cmd, rest, err := New().Find(args)
			if err == nil {
				err = cmd.ParseFlags(rest)
			}
			if err == nil {
				err = cmd.ValidateArgs(cmd.Flags().Args())
			}
			if err != nil || !cmd.HasParent() {
				t.Errorf("%s: example %q: %v", c.CommandPath(), line, err)
			}
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(New())
}

func TestHelp(t *testing.T) {
	for _, args := range [][]string{{"--help"}, {"help"}, {"status", "-h"}, {"help", "snapshot", "save"}} {
		r := (&run{}).do(t, args...)
		if r.code != 0 || r.stderr.String() != "" || !strings.Contains(r.stdout.String(), "Examples:") {
			t.Errorf("%q: exit code %d, stderr %q, stdout\n%s", args, r.code, r.stderr.String(), r.stdout.String())
		}
	}
}

func TestHelpShowsSwitchesWithoutAValue(t *testing.T) {
	if help := (&run{}).do(t, "doctor", "--help").stdout.String(); !strings.Contains(help, "--strict    also exit") {
		t.Errorf("want a plain --strict, got\n%s", help)
	}
}

func TestHelpBeginsWithTheEssentialCommands(t *testing.T) {
	help := (&run{}).do(t, "--help").stdout.String()
	first := strings.Join(strings.SplitN(help, "\n", 9)[:8], "\n")
	for _, name := range []string{"doctor", "members", "can-restart", "snapshot", "topic undelete"} {
		if !strings.Contains(first, "\n    "+name+" ") {
			t.Errorf("%s is not among the first lines:\n%s", name, first)
		}
		if _, rest, err := New().Find(strings.Fields(name)); err != nil || len(rest) > 0 {
			t.Errorf("%s is not a command: %v", name, err)
		}
	}
	if !strings.Contains(New().Example, "lookupctl doctor") {
		t.Error("no example mentions doctor")
	}
}

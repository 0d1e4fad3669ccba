package reference

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftlookupd/raftlookupd/internal/config"
)

// Documents mention only flags, variables and commands that exist.
func TestDocumentsMentionOnlyExistingNames(t *testing.T) {
	known := knownNames()
	read := 0
	for _, top := range []string{"README.md", "CONTRIBUTING.md", "SECURITY.md", "Dockerfile",
		"docker-compose.yml", "docs", "deploy", "e2e", "examples"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, d fs.DirEntry, err error) error {
			if path == filepath.Join(root, "e2e/upgrade/testdata/corpus") {
				return fs.SkipDir // It contains wrong names on purpose.
			}
			kinds := []string{".md", ".toml", ".yml", ".yaml", ".service", ".default", ".sh", ""}
			if err != nil || d.IsDir() || !slices.Contains(kinds, filepath.Ext(path)) {
				return err
			}
			raw, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			read++
			for i, line := range strings.Split(string(raw), "\n") {
				for _, bad := range known.unknown(line) {
					t.Errorf("%s:%d: %s", path, i+1, bad)
				}
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
	if read < 8 {
		t.Errorf("only %d documents were read", read)
	}
}

// names holds the flags and variables that documents may mention.
type names struct{ flags, variables []string }

func knownNames() names {
	// These flags belong to raftlookupd's commands, Go, NSQ's programs, Helm and docker compose.
	n := names{
		flags: []string{"yes", "help", "h", "race", "parallel", "lookupd-tcp-address", "lookupd-http-address",
			"http-client-tls-root-ca-file", "http-client-tls-cert", "http-client-tls-key", "broadcast-http-port",
			"broadcast-tcp-port", "no-hooks"},
		variables: []string{"RAFTLOOKUPD_TAG", "RAFTLOOKUPD_"},
	}
	for _, o := range config.Options() {
		n.flags = append(n.flags, o.Name)
		n.variables = append(n.variables, o.Env)
	}
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { n.flags = append(n.flags, f.Name) })
		for _, below := range c.Commands() {
			visit(below)
		}
	}
	visit(lookupctl())
	return n
}

var (
	variable    = regexp.MustCompile(`RAFTLOOKUPD_[A-Z_]*`)
	flagInCode  = regexp.MustCompile("`--?([a-z][a-z-]+)[^`]*`")
	startOf     = regexp.MustCompile("(?:^ *|\\$ |`|bin/|[;&|] )raftlookupd ((?:recover|-)[^`|>#&(]*)")
	flagOf      = regexp.MustCompile(`(?:^| )--?([a-z][a-z-]*)`)
	controlCall = regexp.MustCompile("(?:^ {4}|\\$ |`|[;&|] )(?:bin/)?lookupctl ([^`|>#&;)]*)")
)

// unknown returns the flags, variables and commands in a line that do not exist.
func (n names) unknown(line string) []string {
	var bad []string
	for _, name := range variable.FindAllString(line, -1) {
		if !slices.Contains(n.variables, name) {
			bad = append(bad, "no variable "+name)
		}
	}
	for _, found := range flagInCode.FindAllStringSubmatch(line, -1) {
		if !slices.Contains(n.flags, found[1]) {
			bad = append(bad, "no flag -"+found[1])
		}
	}
	for _, call := range startOf.FindAllStringSubmatch(line, -1) {
		for _, found := range flagOf.FindAllStringSubmatch(call[1], -1) {
			if !slices.Contains(n.flags, found[1]) {
				bad = append(bad, "raftlookupd has no flag -"+found[1])
			}
		}
	}
	for _, call := range controlCall.FindAllStringSubmatch(line, -1) {
		if err := understood(call[1]); err != nil {
			bad = append(bad, fmt.Sprintf("lookupctl %s: %v", call[1], err))
		}
	}
	return bad
}

// understood returns an error if lookupctl would reject the command line. It ignores a comment
// after two spaces.
func understood(line string) error {
	line, _, _ = strings.Cut(line, "  ")
	args := strings.Fields(line)
	if len(args) == 0 || args[0] == "COMMAND" || strings.Contains(line, "…") {
		return nil
	}
	cmd, rest, err := lookupctl().Find(args)
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil && !errors.Is(err, pflag.ErrHelp) {
		return err
	}
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
		return fmt.Errorf("unknown command %q", cmd.Flags().Arg(0))
	}
	return nil
}

func TestUnknownNamesAreFound(t *testing.T) {
	known := knownNames()
	for line, want := range map[string]int{
		"`-join` and `--addr`, `-race`":                                      0,
		"kubectl scale statefulset/raftlookupd --replicas 3, raftlookupd -x": 0,
		"    install bin/raftlookupd bin/lookupctl /usr/local/bin/":          0,
		"`-joins`": 1,
		"    raftlookupd -data-path /var/lib/raftlookupd -join a,b -reeder":   1,
		"$ raftlookupd recover -data-path x -yes":                             0,
		"    bin/raftlookupd --jion=a && nsqd -lookupd-tcp-address=b":         1,
		"raftlookupd is called with nsqd -lookupd-tcp-address":                0,
		"RAFTLOOKUPD_… and RAFTLOOKUPD_JOIN=a":                                0,
		"#RAFTLOOKUPD_JOINS=a":                                                1,
		"    $ lookupctl snapshot save x        # or: curl":                   0,
		"    $ lookupctl snapshot safe x":                                     1,
		"try `lookupctl members`, then `lookupctl --addr a remove --id x`":    0,
		"try `lookupctl memers`, then `lookupctl --addr a remove --idd x`":    2,
		"$ lookupctl -o json members | jq .x":                                 0,
		"lookupctl shows what there is, in a sentence":                        0,
		"`lookupctl topic create t`, then `lookupctl channel destroy t c` or": 1,
	} {
		if got := known.unknown(line); len(got) != want {
			t.Errorf("%s: %q, want %d", line, got, want)
		}
	}
}

package ctl

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

const (
	defaultAddr        = "127.0.0.1:4161" // The scheme is https if --cacert is set.
	defaultTimeout     = 10 * time.Second
	defaultLongTimeout = 2 * time.Minute
)

// These are the IDs of the command groups in the help text.
const (
	groupShow    = "show"
	groupChange  = "change"
	groupCluster = "cluster"
	groupBackup  = "backup"
	groupOther   = "other"
)

func (p *program) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "lookupctl",
		Short: "Inspect and manage a raftlookupd cluster",
		Long: `lookupctl inspects and manages a raftlookupd cluster over HTTP.

It connects to the replicas given by --addr or LOOKUPCTL_ADDR. With several
addresses, it uses the first replica that responds.

The exit code is 0 on success, 1 on failure and 2 for a usage error. On failure,
the last line on stderr describes the problem and the next step.`,
		Example: `  lookupctl status                                   # the local replica and its cluster
  lookupctl --addr lookup1,lookup2,lookup3 members   # use the first replica that responds
  lookupctl -o json nodes | jq '.producers[].node'   # JSON output for scripts`,
		Version:       version.Binary,
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetIn(p.stdin)
	root.SetOut(p.stdout)
	root.SetErr(p.stderr)
	root.SetUsageTemplate(strings.NewReplacer("{{if .Runnable}}", "{{if not .HasSubCommands}}",
		"[command]", "COMMAND").Replace(root.UsageTemplate()))
	root.SetVersionTemplate(version.String("lookupctl") + "\n")
	root.SetFlagErrorFunc(flagError)
	p.rejectUnknownHelp(root)
	root.CompletionOptions.DisableDefaultCmd = true
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveNoFileComp)
	p.addFlags(root)
	p.addCommands(root)
	p.setArgs(root)
	return root
}

func (p *program) addFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringArrayVar(&p.flags.addrs, "addr", []string{defaultAddr},
		"HTTP `address` of a replica: host, host:port or URL; repeatable and comma-separated; the default port is 4161")
	f.StringVarP(&p.flags.output, "output", "o", "table", "output `format`: table or json")
	f.DurationVar(&p.flags.timeout, "timeout", defaultTimeout,
		"request timeout; for join and leave it limits the whole command and defaults to 2m")
	p.flags.access.add(f)
	_ = root.RegisterFlagCompletionFunc("output",
		cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp))
	_ = root.RegisterFlagCompletionFunc("addr", cobra.NoFileCompletions)
}

func (p *program) addCommands(root *cobra.Command) {
	for _, g := range []struct {
		id, title string
		commands  []*cobra.Command
	}{
		{groupShow, "Inspect:", []*cobra.Command{p.statusCommand(), p.membersCommand(), p.verifyCommand(),
			p.doctorCommand(), p.conformanceCommand(),
			p.topicsCommand(), p.channelsCommand(), p.lookupCommand(), p.nodesCommand(),
			p.watchCommand(), p.historyCommand(), p.exportCommand(), p.shadowCommand()}},
		{groupChange, "Manage topics, channels and nsqds:",
			[]*cobra.Command{p.topicCommand(), p.channelCommand(), p.drainCommand(), p.applyCommand(),
				p.importCommand()}},
		{groupCluster, "Manage the cluster:",
			[]*cobra.Command{p.joinCommand(), p.leaveCommand(), p.removeCommand(), p.transferCommand(),
				p.restartCheckCommand(), p.enrollCommand(), p.keyringCommand()}},
		{groupBackup, "Back up and restore:", []*cobra.Command{p.snapshotCommand()}},
		{groupOther, "Other:",
			[]*cobra.Command{p.tlsCommand(), p.tokenCommand(), p.versionCommand(), p.completionCommand(root)}},
	} {
		root.AddGroup(&cobra.Group{ID: g.id, Title: g.title})
		for _, c := range g.commands {
			c.GroupID = g.id
			root.AddCommand(c)
		}
	}
	root.SetHelpCommandGroupID(groupOther)
	root.SetHelpCommand(helpCommand(root))
}

// setArgs derives argument validation and shell completion from the usage line of cmd and of each
// of its subcommands.
func (p *program) setArgs(cmd *cobra.Command) {
	if !cmd.HasSubCommands() {
		names := strings.Fields(cmd.Use)[1:]
		if cmd.Args == nil {
			cmd.Args = takes(names...)
		}
		if cmd.ValidArgs == nil && cmd.ValidArgsFunction == nil {
			cmd.ValidArgsFunction = p.completeArg(names)
		}
		return
	}
	cmd.Args, cmd.RunE, cmd.SuggestionsMinimumDistance = cobra.ArbitraryArgs, group, 2
	for _, below := range cmd.Commands() {
		p.setArgs(below)
	}
}

// group is the RunE of a command that only groups subcommands. It always returns a usage error.
func group(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return unknownCommand(cmd, args[0])
	}
	if !cmd.HasParent() {
		return usagef("missing command")
	}
	var names []string
	for _, c := range cmd.Commands() {
		names = append(names, c.Name())
	}
	return usagef("%s requires a subcommand: %s", commandName(cmd), strings.Join(names, ", "))
}

// commandName returns the path of a command without the leading "lookupctl".
func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()), " ")
}

func unknownCommand(cmd *cobra.Command, arg string) error {
	text := fmt.Sprintf("unknown command %q", strings.TrimSpace(commandName(cmd)+" "+arg))
	if similar := cmd.SuggestionsFor(arg); len(similar) > 0 {
		text += ", did you mean " + strings.Join(similar, " or ") + "?"
	}
	return usageError{text}
}

// flagError wraps a flag parsing error. If the command is unknown, flagError reports that instead,
// because an unknown command makes all of its flags unknown too.
func flagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
		return unknownCommand(cmd, cmd.Flags().Arg(0))
	}
	return usageError{err.Error()}
}

// rejectUnknownHelp makes --help fail for an unknown command. By default, cobra shows the parent's
// help and succeeds.
func (p *program) rejectUnknownHelp(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
			p.unknown = unknownCommand(cmd, cmd.Flags().Arg(0))
			return
		}
		help(cmd, args)
	})
}

func helpCommand(root *cobra.Command) *cobra.Command {
	return &cobra.Command{
		Use:     "help [COMMAND]",
		Short:   "Show help for a command",
		Long:    "help describes a command and shows examples. It is the same as COMMAND --help.",
		Example: "  lookupctl help snapshot save",
		GroupID: groupOther,
		RunE: func(_ *cobra.Command, args []string) error {
			cmd, rest, err := root.Find(args)
			if err != nil {
				return usageError{err.Error()}
			}
			if len(rest) > 0 {
				return unknownCommand(cmd, rest[0])
			}
			return cmd.Help()
		},
	}
}

// action is the body of a command. args holds the positional arguments.
type action func(ctx context.Context, args []string) error

// online returns the RunE of a command that sends requests to replicas.
func (p *program) online(v action) func(*cobra.Command, []string) error {
	return p.offline(func(ctx context.Context, args []string) error {
		access, err := p.access()
		if err != nil {
			return err
		}
		addrs, err := parseAddrs(p.flags.addrs, access.scheme())
		if err != nil {
			return err
		}
		p.shown, p.client = access, newClient(addrs, p.flags.timeout, p.limit, access)
		p.client.clock = p.clock
		return v(ctx, args)
	})
}

// offline returns the RunE of a command that does not contact any replica.
func (p *program) offline(v action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := p.checkFlags(cmd); err != nil {
			return err
		}
		p.began = true
		return v(cmd.Context(), args)
	}
}

func (p *program) checkFlags(cmd *cobra.Command) error {
	if p.flags.output != "table" && p.flags.output != "json" {
		return usagef("-o must be table or json, not %q", p.flags.output)
	}
	if p.flags.timeout <= 0 {
		return usagef("--timeout must be a positive duration, such as 10s, not %s", p.flags.timeout)
	}
	p.flags.longTimeout = defaultLongTimeout
	if cmd.Flags().Changed("timeout") {
		p.flags.longTimeout = p.flags.timeout
	}
	if cmd.Flags().Changed("addr") {
		p.flags.typedAddr = strings.Join(p.flags.addrs, ",")
	} else if env := p.getenv("LOOKUPCTL_ADDR"); env != "" {
		p.flags.addrs = []string{env}
	}
	return nil
}

// takes returns a validator for the number of positional arguments, given their names in the usage
// line. A name in brackets is optional, and a name with "…" may be repeated.
func takes(names ...string) cobra.PositionalArgs {
	least, most := 0, len(names)
	for _, name := range names {
		if !strings.HasPrefix(name, "[") {
			least++
		}
		if strings.Contains(name, "…") {
			most = math.MaxInt
		}
	}
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) >= least && len(args) <= most:
			return nil
		case len(names) == 0:
			return usagef("%s takes no arguments, got %q", commandName(cmd), args[0])
		case len(args) < least:
			return usagef("%s requires %s", commandName(cmd), strings.Join(names[len(args):], " "))
		}
		return usagef("%s takes only %s, got extra argument %q", commandName(cmd), strings.Join(names, " "), args[most])
	}
}

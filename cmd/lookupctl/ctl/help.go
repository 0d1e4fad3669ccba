package ctl

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func init() { cobra.AddTemplateFunc("flagUsages", FlagUsages) }

// FlagUsages describes the flags in lines of the given width. It leaves out the "[=true|false]" that pflag would add
// to every switch.
func FlagUsages(width int, flags *pflag.FlagSet) string {
	shown := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			plain.Value = struct{ pflag.Value }{f.Value} // This hides the method by which pflag knows a switch.
		}
		shown.AddFlag(&plain)
	})
	return shown.FlagUsagesWrapped(width)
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

// rejectUnknownHelp makes --help fail for an unknown command. By default, cobra shows the parent's
// help and succeeds.
func (p *program) rejectUnknownHelp(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd.HasSubCommands() && cmd.Flags().NArg() > 0 {
			p.unknownCommand = unknownCommand(cmd, cmd.Flags().Arg(0))
			return
		}
		help(cmd, args)
	})
}

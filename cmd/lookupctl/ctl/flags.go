package ctl

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/raftlookupd/raftlookupd/internal/config"
)

// normalizeFlags rewrites long flags that have one dash, such as -addr, to the two-dash form that
// cobra expects. Every NSQ program accepts the single-dash form. Shorthands such as -o, -ojson and
// -fojson, flag values, and everything after "--" are left alone.
func normalizeFlags(root *cobra.Command, args []string) []string {
	root.InitDefaultVersionFlag()
	// Rewrite the global flags before looking for the subcommand. Otherwise cobra would mistake
	// their values for command names.
	cmd, _, err := root.Find(addDashes(root, args))
	if err != nil {
		cmd = root
	}
	return addDashes(cmd, args)
}

// addDashes returns a copy of args in which the long flags of cmd have two dashes, and its durations
// have no days. The copy is never nil, because cobra treats nil as a request to use os.Args.
func addDashes(cmd *cobra.Command, args []string) []string {
	cmd.InitDefaultHelpFlag() // This also merges the inherited flags into cmd.Flags.
	flags := cmd.Flags()
	args = append([]string{}, args...)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		if len(args[i]) < 2 || args[i][0] != '-' {
			continue
		}
		name, _, _ := strings.Cut(args[i][1:], "=")
		// If the first letter is not a known shorthand, the argument can only be a long flag. Add
		// the dash even if that flag is unknown, so that the error message quotes the whole name
		// instead of the first letter.
		if len(name) > 1 && name[0] != '-' && (flags.Lookup(name) != nil || flags.ShorthandLookup(name[:1]) == nil) {
			args[i] = "-" + args[i]
		}
		flag, value, hasValue := strings.Cut(args[i], "=")
		f := flags.Lookup(strings.TrimPrefix(flag, "--"))
		isDuration := f != nil && f.Value.Type() == "duration"
		if hasValue && isDuration {
			args[i] = flag + "=" + config.ExpandDays(value)
		} else if takesNextArg(flags, args[i]) {
			if i++; isDuration && i < len(args) {
				args[i] = config.ExpandDays(args[i])
			}
		}
	}
	return args
}

// takesNextArg reports whether the flag in arg takes the following argument as its value.
func takesNextArg(flags *pflag.FlagSet, arg string) bool {
	if name, isLong := strings.CutPrefix(arg, "--"); isLong {
		f := flags.Lookup(name)
		return f != nil && f.NoOptDefVal == ""
	}
	// In a group of shorthands, the first shorthand that needs a value takes the rest of the group
	// as that value.
	for i := 1; i < len(arg); i++ {
		if f := flags.ShorthandLookup(arg[i : i+1]); f == nil || f.NoOptDefVal == "" {
			return f != nil && i == len(arg)-1
		}
	}
	return false
}

package ctl

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/conformance"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/nsqds"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func (p *program) completionCommand(root *cobra.Command) *cobra.Command {
	shells := map[string]func(io.Writer) error{
		"bash":       func(w io.Writer) error { return root.GenBashCompletionV2(w, true) },
		"zsh":        root.GenZshCompletion,
		"fish":       func(w io.Writer) error { return root.GenFishCompletion(w, true) },
		"powershell": root.GenPowerShellCompletionWithDesc,
	}
	return &cobra.Command{
		Use:   "completion bash|zsh|fish|powershell",
		Short: "Print a shell completion script",
		Long: `completion prints a script that enables tab completion of commands, flags,
topics, nsqds and replicas in your shell.`,
		Example: `  lookupctl completion bash > /etc/bash_completion.d/lookupctl
  lookupctl completion zsh > "${fpath[1]}/_lookupctl"
  lookupctl completion fish > ~/.config/fish/completions/lookupctl.fish
  source <(lookupctl completion bash)   # for this shell only`,
		ValidArgs:             []string{"bash", "fish", "powershell", "zsh"},
		DisableFlagsInUseLine: true,
		RunE: p.offline(func(_ context.Context, args []string) error {
			write, known := shells[args[0]]
			if !known {
				return usagef("completion supports bash, zsh, fish and powershell, not %q", args[0])
			}
			var script bytes.Buffer
			if err := write(&script); err != nil {
				return fmt.Errorf("generate completion script: %w", err)
			}
			return p.out.Print(script.Bytes())
		}),
	}
}

// completeArg returns a completion function that offers topics, nsqds, replicas, checks or files,
// depending on the argument's name in the usage line.
func (p *program) completeArg(names []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) (found []string, _ cobra.ShellCompDirective) {
		if len(names) == 0 || len(args) >= len(names) && !strings.Contains(names[len(names)-1], "…") {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		name := strings.Trim(names[min(len(args), len(names)-1)], "[…]")
		if name == "FILE" {
			return nil, cobra.ShellCompDirectiveDefault
		}
		// Errors are ignored, because a shell cannot show them during completion.
		_ = p.online(func(ctx context.Context, _ []string) (err error) {
			switch name {
			case "CHECK":
				var checks []conformance.Result
				checks, err = conformance.List(conformance.Options{})
				for _, c := range checks {
					found = append(found, c.ID)
				}
			case "TOPIC":
				found, err = p.client.Topics(ctx, "")
			case "NODE":
				var listed []nsqds.Nsqd
				listed, err = p.fleet.List(ctx, "")
				found = nsqds.Names(listed)
			case "NAME":
				var s *api.Status
				if s, err = p.client.Status(ctx); err == nil {
					found = memberNames(s.Members)
				}
			}
			return err
		})(cmd, args)
		return safeCompletions(found), cobra.ShellCompDirectiveNoFileComp
	}
}

// safeCompletions filters completion candidates, which shells print verbatim. Names that are too long or
// contain control characters are dropped.
func safeCompletions(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return output.Sanitize(name) != name })
}

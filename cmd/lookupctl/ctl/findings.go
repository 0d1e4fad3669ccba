package ctl

import (
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func (p *program) writeFinding(pg *output.Page, f api.Finding) {
	look := output.Bold
	switch f.Severity {
	case api.Problem:
		look = output.Bad
	case api.Note:
		look = output.Plain
	}
	headline, details := f.What, ""
	// When the output is piped, keep the headline and the details on one line for grep.
	if pg.Width > 0 {
		headline, details = findings.Headline(f.What)
	}
	pg.Fact(strings.ToUpper(string(f.Severity)), look, "%s", headline)
	if details != "" {
		pg.Fact("  Details", output.Plain, "%s", details)
	}
	pg.Clauses("  Impact", f.Why)
	pg.Clauses("  Fix", p.withConnectionFlags(f.Do))
	// The kind has its own line, because the others can end in a command or an address that gets copied.
	if f.Kind != "" {
		pg.Fact("  Kind", output.Plain, "%s", f.Kind)
	}
}

// withConnectionFlags adds this invocation's connection flags to each lookupctl command quoted in the given
// text, so that the command works when pasted. Settings from the environment carry over without flags.
func (p *program) withConnectionFlags(text string) string {
	return output.WithFlags(text, func(args []string) (flags []string) {
		if args[0] == "tls" && !slices.Contains(args, "status") { // The others work on files.
			return nil
		}
		for _, f := range []struct{ name, value string }{
			{"--addr", p.flags.typedAddr}, {"--cacert", p.flags.credentials.caCert},
			{"--cert", p.flags.credentials.cert}, {"--key", p.flags.credentials.key},
			{"--token-file", p.flags.credentials.tokenFile},
		} {
			if f.value != "" && f.name != args[0] { // A command for one replica keeps its own address.
				flags = append(flags, f.name, diag.Quote(f.value))
			}
		}
		return flags
	})
}

// pastable adds this invocation's connection flags to one lookupctl command.
func (p *program) pastable(command string) string {
	return strings.TrimPrefix(p.withConnectionFlags("`"+command), "`")
}

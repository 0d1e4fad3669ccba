package ctl

import (
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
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
}

// withConnectionFlags adds this invocation's connection flags to each lookupctl command quoted in the given
// text, so that the command works when pasted. Settings from the environment carry over without flags.
func (p *program) withConnectionFlags(text string) string {
	var flags []string
	for _, f := range []struct{ name, value string }{
		{"addr", p.flags.typedAddr}, {"cacert", p.flags.credentials.caCert}, {"cert", p.flags.credentials.cert},
		{"key", p.flags.credentials.key}, {"token-file", p.flags.credentials.tokenFile},
	} {
		if f.value != "" {
			flags = append(flags, "--"+f.name+" "+findings.Quote(f.value))
		}
	}
	if len(flags) == 0 {
		return text
	}
	typed := strings.ReplaceAll(text, "`lookupctl ", "`lookupctl "+strings.Join(flags, " ")+" ")
	if p.flags.typedAddr != "" { // A command for one replica keeps its own address.
		own := slices.Concat(flags, []string{"--addr"})
		typed = strings.ReplaceAll(typed, strings.Join(own, " "), strings.Join(own[1:], " "))
	}
	// Remove the flags again from `lookupctl tls renew`, which does not contact a replica.
	return strings.ReplaceAll(typed, strings.Join(flags, " ")+" tls renew", "tls renew")
}

// pastable adds this invocation's connection flags to one lookupctl command.
func (p *program) pastable(command string) string {
	return strings.TrimPrefix(p.withConnectionFlags("`"+command), "`")
}

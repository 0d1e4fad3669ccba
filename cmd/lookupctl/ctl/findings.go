package ctl

import (
	"regexp"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

func (p *program) writeFinding(pg *page, f api.Finding) {
	look := bold
	switch f.Severity {
	case api.Problem:
		look = bad
	case api.Note:
		look = plain
	}
	headline, details := f.What, ""
	// When the output is piped, keep the headline and the details on one line for grep.
	if pg.width > 0 {
		headline, details = findings.Headline(f.What)
	}
	pg.fact(strings.ToUpper(string(f.Severity)), look, "%s", headline)
	if details != "" {
		pg.fact("  Details", plain, "%s", details)
	}
	pg.addClauses("  Impact", f.Why)
	pg.addClauses("  Fix", p.withConnectionFlags(f.Do))
}

// clause matches text up to the next semicolon that is not part of a command in backticks.
var clause = regexp.MustCompile("(?:`[^`]*`|[^;])+;?")

// addClauses adds a finding's Why field or Do field to the page. On a terminal, each clause starts
// a new line.
func (pg *page) addClauses(title, text string) {
	if pg.width == 0 {
		pg.fact(title, plain, "%s", text)
		return
	}
	for _, part := range clause.FindAllString(text, -1) {
		pg.fact(title, plain, "%s", strings.TrimSpace(part))
		title = ""
	}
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

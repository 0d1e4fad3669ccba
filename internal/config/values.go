package config

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/keyfile"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

const (
	// typographicQuotes are what word processors and chat programs make of ASCII quotes.
	typographicQuotes = "“”„‘’‚«»"
	anyQuotes         = `"'` + typographicQuotes
)

// trailingComment matches a comment, which systemd and Docker pass on as part of the value.
var trailingComment = regexp.MustCompile(`[ \t]+#.*`)

// cleanValue strips the quotes and surrounding whitespace that were not meant to be part of a
// value. It rejects unexpanded shell syntax, and a secret that was passed in place of its file's
// path.
//
// An existing path is used as it is. Only a path that looks like a mistake is looked up, because the
// ports are not open yet, and the file system may hang.
func (p *parser) cleanValue(o option, text string, at place) (string, error) {
	earlier := p.warnings
	clean, err := p.cleanText(o, text, at)
	if o.isPath() && (err != nil || clean != text) {
		if _, err := p.lstat(text); err == nil {
			p.warnings = earlier
			return text, nil
		}
	}
	return clean, err
}

// cleanText is cleanValue without the exception for existing paths.
func (p *parser) cleanText(o option, text string, at place) (string, error) {
	if o.name == "log-prefix" && at.name != o.env() {
		return text, nil // Any text is a valid prefix.
	}
	if _, list := o.field.(listField); list && trailingComment.MatchString(text) {
		text = trailingComment.ReplaceAllString(text, "")
		p.warn("%s: ignoring the comment after the value: put it on a line of its own", at)
	}
	inner := strings.TrimSpace(text)
	if n := len(inner); n > 1 && (inner[0] == '"' || inner[0] == '\'') && inner[0] == inner[n-1] {
		text, inner = inner[1:n-1], strings.TrimSpace(inner[1:n-1])
		p.warn("%s: ignoring the quotes around the value: remove them", at)
	}
	if o.name == "log-prefix" {
		return text, nil // Only the quotes of an environment file are not part of a prefix.
	}
	// Only an opening quote counts in a path, because the name of a file may end with an apostrophe.
	if strings.TrimLeft(inner, typographicQuotes) != inner ||
		(!o.isPath() && strings.TrimRight(inner, typographicQuotes) != inner) {
		inner = strings.TrimSpace(strings.Trim(inner, anyQuotes))
		text = inner
		p.warn("%s: ignoring the typographic quotes around the value: remove them", at)
	}
	if o.isPath() && isSecret(o, inner) {
		return "",
			errors.New("expected a path, but got a key: put the key in a file that only the replica's user can read")
	}
	if err := unexpanded(inner); err != nil {
		return "", err
	}
	if o.isPath() && text != inner {
		return "", fmt.Errorf("leading or trailing whitespace in %q: write %s", text, inner)
	}
	return inner, nil
}

// broadcastHost strips a scheme, a port or a path from a broadcast address. It returns "" if the
// address is only a port, and leaves anything else for Validate to reject.
func (p *parser) broadcastHost(text string, at place) string {
	address := text
	if !strings.Contains(address, "://") {
		address, _, _ = strings.Cut(address, "/")
	}
	host, port := split(address)
	switch {
	case host == strings.Trim(text, "[]"):
		return text
	case host == "" && port != "":
		return ""
	case hostaddr.IsValidHost(host):
		p.warn("%s: must be only a hostname or IP address, so %q is taken as %s", at, text, host)
		return host
	}
	return text
}

// isSecret reports whether an option's value is a private key or a gossip key.
func isSecret(o option, text string) bool {
	// An absolute path can happen to be valid base64.
	if o.name != "gossip-key-file" || strings.HasPrefix(text, "/") {
		return strings.Contains(text, "-----BEGIN")
	}
	_, isKey := keyfile.Decode(text)
	return isKey
}

// shellSyntax matches what a shell would expand: ~, $NAME, ${NAME}, $(command) and `command`.
var shellSyntax = regexp.MustCompile("^~[^/]*|\\$\\([^)]*\\)?|`[^`]*`?|\\$\\{?[A-Za-z_][A-Za-z0-9_]*\\}?")

// unexpanded returns an error if text contains shell syntax. The error suggests the expanded value
// if that is known.
func unexpanded(text string) error {
	first, known := shellSyntax.FindString(text), true
	if first == "" {
		return nil
	}
	expanded := shellSyntax.ReplaceAllStringFunc(text, func(part string) string {
		value := ""
		switch {
		case part == "~" || strings.Trim(part, "${}") == "HOME":
			value, _ = os.UserHomeDir()
		case strings.Contains(strings.ToLower(part), "hostname"):
			value, _ = os.Hostname()
		}
		known = known && value != ""
		return value
	})
	if !known {
		return fmt.Errorf("%s is not expanded here: write out its value", first)
	}
	return fmt.Errorf("%s is not expanded here: write %s", first, expanded)
}

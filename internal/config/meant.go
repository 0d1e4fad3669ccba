package config

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// meant returns a text without what was only to protect or to separate it where it was written. It
// refuses what a shell would have replaced, and a secret in the place of its file.
func (p *parser) meant(o option, text string, at place) (string, error) {
	if o.name == "log-prefix" && at.name != o.env() {
		return text, nil // any text is one
	}
	if o.isPath() {
		if _, err := os.Lstat(text); err == nil {
			return text, nil // whatever it looks like
		}
	}
	inner := strings.TrimSpace(text)
	if n := len(inner); n > 1 && (inner[0] == '"' || inner[0] == '\'') && inner[0] == inner[n-1] {
		text, inner = inner[1:n-1], strings.TrimSpace(inner[1:n-1])
		p.warn("%s: the quotes do not count as part of the value: leave them out", at)
	}
	if o.name == "log-prefix" {
		return text, nil
	}
	if o.isPath() && isSecret(o, inner) {
		return "",
			errors.New(
				"this is a key, and not the name of its file: write the key into a file that only the replica's user can read")
	}
	if err := unexpanded(inner); err != nil {
		return "", err
	}
	if o.isPath() && text != inner {
		return "", fmt.Errorf("there is a blank at an end of %q: write %s", text, inner)
	}
	return inner, nil
}

// broadcastHost returns the host of a broadcast address that has a scheme, a port or a path, or "" if
// it has only a port. Validate rejects what is still no host.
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
	case validHost(host):
		p.warn("%s: must be a host alone, so %q is taken as %s", at, text, host)
		return host
	}
	return text
}

// isSecret reports whether the value of an option is a private key or a key for gossip.
func isSecret(o option, text string) bool {
	if o.name != "gossip-key-file" || strings.HasPrefix(text, "/") { // a path may look like base64
		return strings.Contains(text, "-----BEGIN")
	}
	return IsGossipKey(text)
}

// IsGossipKey reports whether a text is a key for gossip: 16, 24 or 32 bytes in base64.
func IsGossipKey(text string) bool {
	key, err := base64.StdEncoding.DecodeString(text)
	return err == nil && slices.Contains([]int{16, 24, 32}, len(key))
}

// forShell finds what a shell replaces: ~, $NAME, ${NAME}, $(command) and `command`.
var forShell = regexp.MustCompile("^~[^/]*|\\$\\([^)]*\\)?|`[^`]*`?|\\$\\{?[A-Za-z_][A-Za-z0-9_]*\\}?")

// unexpanded returns an error that says what to write if a shell would have replaced a part of the text.
func unexpanded(text string) error {
	first, known := forShell.FindString(text), true
	if first == "" {
		return nil
	}
	expanded := forShell.ReplaceAllStringFunc(text, func(part string) string {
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
		return fmt.Errorf("%s is not expanded here: write what it stands for", first)
	}
	return fmt.Errorf("%s is not expanded here: write %s", first, expanded)
}

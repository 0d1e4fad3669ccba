// Package logscan searches replica logs for forbidden content: panics, data races and secrets.
// Tests register the secrets that they create, and every replica's log is searched for all of them.
package logscan

import (
	"encoding/base64"
	"encoding/hex"
	"net/url"
	"regexp"
	"strings"
	"sync"
)

var (
	failure = regexp.MustCompile(`panic: |fatal error: |WARNING: DATA RACE`)
	// The secret pattern matches lookupctl tokens and private keys even if no test has registered
	// them.
	secret = regexp.MustCompile(`PRIVATE KEY-----|\brl_[a-z2-7]{26}`)
)

// shortest is the minimum length of a secret. Shorter strings may occur in a log by chance.
const shortest = 16

var secrets struct {
	sync.Mutex
	all []string
}

// Keep registers each line of the text as a secret. The text may be a token, a gossip key or a
// private key file, for example. Find then looks for each secret verbatim, in hex, in base64 and
// URL-escaped.
func Keep(text string) {
	secrets.Lock()
	defer secrets.Unlock()
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); len(line) < shortest || strings.HasPrefix(line, "-----") {
			continue
		}
		forms := []string{line, url.QueryEscape(line), hex.EncodeToString([]byte(line)),
			base64.StdEncoding.EncodeToString([]byte(line))}
		if raw, err := base64.StdEncoding.DecodeString(line); err == nil {
			forms = append(forms, hex.EncodeToString(raw))
		}
		secrets.all = append(secrets.all, forms...)
	}
}

// IsFailure reports whether a line returned by Find shows a panic or a data race rather than a
// secret.
func IsFailure(line string) bool { return failure.MatchString(line) }

// Find returns the forbidden lines in log.
func Find(log string) (found []string) {
	secrets.Lock()
	defer secrets.Unlock()
	// First find which secrets occur anywhere in the log. Usually none do, and then the lines need
	// not be searched for them one by one.
	var present []string
	for _, secret := range secrets.all {
		if strings.Contains(log, secret) {
			present = append(present, secret)
		}
	}
	// Unlike bufio.Scanner, strings.Lines handles lines of any length.
	for line := range strings.Lines(log) {
		is := IsFailure(line) || secret.MatchString(line)
		for _, secret := range present {
			is = is || strings.Contains(line, secret)
		}
		if is {
			found = append(found, strings.TrimSpace(line))
		}
	}
	return found
}

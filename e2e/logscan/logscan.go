// Package logscan finds what no log of a replica may contain: panics, data races and secrets. Tests register the
// secrets that they make. The log of each replica that ends is searched for all of them.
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
	// secret also finds tokens of lookupctl and private keys that no test has registered.
	secret = regexp.MustCompile(`PRIVATE KEY-----|\brl_[a-z2-7]{26}`)
)

// shortest is the length from which on a text counts as a secret, because a log may contain short words.
const shortest = 16

var secrets struct {
	sync.Mutex
	all []string
}

// Keep registers secrets of this run: each line of the text, such as a token, a gossip key or the file of a private
// key. Later scans look for them as they are, in hexadecimal digits, in base64, and escaped as in a URL.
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

// IsFailure reports whether a line that Find has returned is a panic or a data race, not a secret.
func IsFailure(line string) bool { return failure.MatchString(line) }

// Find returns the lines of a log that it must not contain.
func Find(log string) (found []string) {
	secrets.Lock()
	defer secrets.Unlock()
	var present []string // most logs have none, and their lines need not be searched one by one
	for _, secret := range secrets.all {
		if strings.Contains(log, secret) {
			present = append(present, secret)
		}
	}
	for line := range strings.Lines(log) { // of any length, unlike those of a bufio.Scanner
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

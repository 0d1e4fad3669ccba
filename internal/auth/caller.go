package auth

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
)

// Credentials is what is known of a client.
type Credentials struct {
	Token       string            // "" for none
	Certificate *x509.Certificate // verified; nil for none
	Address     netip.Addr
}

// Caller is a client with the entries that match it.
type Caller struct {
	entries     []*Entry
	certificate string // common name of the client's certificate; "" for none
}

// UnauthorizedError means that a client has to show who it is, or that its token is not valid.
type UnauthorizedError struct{ text string }

func (e *UnauthorizedError) Error() string { return e.text }

// ForbiddenError means that a known client may not do what it has asked for.
type ForbiddenError struct{ text string }

func (e *ForbiddenError) Error() string { return e.text }

// Identify returns the Caller for a client. It returns an UnauthorizedError for a token that is
// unknown or has expired. All tokens are compared in constant time.
func (f *File) Identify(c Credentials, now time.Time) (Caller, error) {
	entries := *f.Current()
	var caller Caller
	if c.Certificate != nil {
		caller.certificate = c.Certificate.Subject.CommonName
	}
	expired := ""
	digest := sha256.Sum256([]byte(c.Token))
	for i := range entries {
		e := &entries[i]
		matches := e.Name == Anonymous
		switch {
		case e.digest != nil:
			matches = subtle.ConstantTimeCompare(digest[:], e.digest) == 1 && c.Token != ""
		case e.Certificate != "":
			matches = c.Certificate != nil && (c.Certificate.Subject.CommonName == e.Certificate ||
				slices.ContainsFunc(c.Certificate.DNSNames, func(name string) bool {
					return strings.EqualFold(name, e.Certificate)
				}))
		case e.Network != "":
			matches = hostaddr.Contains(e.network, c.Address)
		}
		switch {
		case !matches:
		case !e.NotAfter.IsZero() && now.After(e.NotAfter.Time):
			expired = e.describe()
		default:
			caller.entries = append(caller.entries, e)
		}
	}
	if c.Token != "" && !slices.ContainsFunc(caller.entries, func(e *Entry) bool { return e.digest != nil }) {
		if expired != "" {
			return Caller{}, &UnauthorizedError{expired + " has expired: create a new one"}
		}
		return Caller{}, &UnauthorizedError{"the token is unknown: the auth file has no entry for it"}
	}
	return caller, nil
}

// Kind returns token, certificate, network or anonymous.
func (e *Entry) Kind() string {
	return [...]string{"token", "certificate", "network", Anonymous}[e.rank()]
}

// describe names an entry for people, such as: token "ci".
func (e *Entry) describe() string {
	if e.Name == Anonymous {
		return "a client without a token"
	}
	return fmt.Sprintf("%s %q", e.Kind(), e.Name)
}

// String names the caller for people. If several entries match, it names the most particular one.
func (c Caller) String() string {
	e := c.entry()
	if e.Name == Anonymous && c.certificate != "" {
		return fmt.Sprintf("a client with the certificate %q, which has no entry,", c.certificate)
	}
	return e.describe()
}

// Name returns the name of the most particular entry that matches the caller, or Anonymous if none does.
func (c Caller) Name() string { return c.entry().Name }

func (c Caller) entry() *Entry {
	if len(c.entries) == 0 {
		return &Entry{Name: Anonymous}
	}
	return slices.MinFunc(c.entries, func(a, b *Entry) int { return a.rank() - b.rank() })
}

func (e *Entry) rank() int {
	switch {
	case e.digest != nil:
		return 0
	case e.Certificate != "":
		return 1
	case e.Network != "":
		return 2
	}
	return 3
}

// May returns an error unless the caller has a permission, for each of the topics if there are any. It is an
// UnauthorizedError for a client that has shown neither token nor certificate, and else a ForbiddenError.
func (c Caller) May(permission string, topics ...string) error {
	if !slices.ContainsFunc(c.entries, func(e *Entry) bool { return slices.Contains(e.May, permission) }) {
		text := fmt.Sprintf("%s may not do this: it needs the permission %s", c, permission)
		if !slices.ContainsFunc(c.entries, func(e *Entry) bool { return e.rank() < 2 }) {
			return &UnauthorizedError{text +
				". Send a token as Authorization: Bearer TOKEN, or use a client certificate"}
		}
		return &ForbiddenError{text}
	}
	visible := c.Visible(permission)
	for _, topic := range topics {
		if visible != nil && !visible(topic) {
			return &ForbiddenError{fmt.Sprintf("%s may not %s topic %s", c, permission, topic)}
		}
	}
	return nil
}

// Visible returns a function that reports whether the caller has a permission for a topic. It is
// nil if that holds for all topics.
func (c Caller) Visible(permission string) func(topic string) bool {
	var patterns []string
	for _, e := range c.entries {
		if !slices.Contains(e.May, permission) {
			continue
		}
		if len(e.Topics) == 0 {
			return nil
		}
		patterns = append(patterns, e.Topics...)
	}
	return func(topic string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool {
			is, _ := path.Match(pattern, topic) // the pattern was checked
			return is
		})
	}
}

package harness

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// Connect opens a connection, identifies it as the producer address:4150, and sends a REGISTER for
// each registration ("topic" or "topic channel").
func Connect(l *Lookupd, address string, registrations ...string) (*nsqdconn.Conn, error) {
	c, err := nsqdconn.Open(l.TCP)
	if err != nil {
		return nil, err
	}
	if _, err := c.Identify(nsqdconn.Identity(address, 4150, 4151)); err != nil {
		c.Close()
		return nil, fmt.Errorf("identify: %w", err)
	}
	for _, r := range registrations {
		if err := c.ExpectOK("REGISTER " + r); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// MustConnect is like Connect, but fails the test on an error and closes the connection when the
// test ends.
func MustConnect(t *testing.T, l *Lookupd, address string, registrations ...string) *nsqdconn.Conn {
	t.Helper()
	c, err := Connect(l, address, registrations...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// CloseTimeout is how soon a server must close a connection after a fatal error response.
const CloseTimeout = 2 * time.Second

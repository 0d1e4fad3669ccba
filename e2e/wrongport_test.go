package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// TestWrongPorts connects nsqd to the HTTP port, and nsqadmin to the port for nsqds. Each of them must log the right
// address, and the replica too.
func TestWrongPorts(t *testing.T) {
	oursOnly(t)
	t.Parallel()
	l := startRaftlookupd(t)
	n := startNsqdFor(t, l.http)
	a := &lookupd{http: l.tcp}
	admin := startNsqadmin(t, a)
	eventually(t, patience, func() error {
		// makes nsqadmin send a request
		_ = call(admin.client, http.MethodGet, "http://"+admin.http+"/api/topics", "", nil)
		return errors.Join(
			says(n.process, "parsing response - E_BAD_PROTOCOL nsqds must connect to "+l.tcp),
			says(admin.process, "this port is for nsqds: HTTP is at "+l.http),
			says(l.process, "it is an nsqd, and this port is for HTTP: nsqds must connect to "+l.tcp),
			says(l.process, "this port is for nsqds: HTTP is at "+l.http))
	})
}

// says returns nil when the program has logged the text.
func says(p *process, text string) error {
	if !strings.Contains(p.stderr.String(), text) {
		return fmt.Errorf("%s does not say %q", p.Name, text)
	}
	return nil
}

package failover

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
)

// TestWrongPorts connects nsqd to the HTTP port, and nsqadmin to the port for nsqds. Each of them must log the right
// address, and the replica too.
func TestWrongPorts(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	l := harness.StartRaftlookupd(t)
	n := harness.StartNsqdFor(t, l.HTTP)
	a := &harness.Lookupd{HTTP: l.TCP}
	admin := harness.StartNsqadmin(t, a)
	harness.Eventually(t, harness.Timeout, func() error {
		// makes nsqadmin send a request
		_ = harness.Call(admin.Client, http.MethodGet, "http://"+admin.HTTP+"/api/topics", "", nil)
		return errors.Join(
			says(n.Process, "parsing response - E_BAD_PROTOCOL nsqds must connect to "+l.TCP),
			says(admin.Process, "this port is for nsqds: HTTP is at "+l.HTTP),
			says(l.Process, "it is an nsqd, and this port is for HTTP: nsqds must connect to "+l.TCP),
			says(l.Process, "this port is for nsqds: HTTP is at "+l.HTTP))
	})
}

// says returns nil when the program has logged the text.
func says(p *harness.Process, text string) error {
	if !strings.Contains(p.Stderr.String(), text) {
		return fmt.Errorf("%s does not say %q", p.Name, text)
	}
	return nil
}

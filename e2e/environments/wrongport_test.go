package environments

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestWrongPorts points nsqd at the HTTP port and nsqadmin at the TCP port. Both of them, and the
// replica, must log the correct address.
func TestWrongPorts(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	l := harness.StartRaftlookupd(t)
	n := harness.StartNsqdFor(t, l.HTTP)
	a := &harness.Lookupd{HTTP: l.TCP}
	admin := harness.StartNsqadmin(t, a)
	harness.Eventually(t, harness.Timeout, func() error {
		// Make nsqadmin contact the replica.
		_ = harness.Call(admin.Client, http.MethodGet, "http://"+admin.HTTP+"/api/topics", "", nil)
		return errors.Join(
			hasLogged(n.Process, "parsing response - E_BAD_PROTOCOL nsqds must connect to "+l.TCP),
			hasLogged(admin.Process, "this port is for nsqds: HTTP is at "+l.HTTP),
			hasLogged(l.Process, "an nsqd connected to the HTTP port: nsqds must connect to "+l.TCP),
			hasLogged(l.Process, "this port is for nsqds: HTTP is at "+l.HTTP))
	})
}

// hasLogged checks that p has logged text.
func hasLogged(p *harness.Process, text string) error {
	if !strings.Contains(p.Stderr.String(), text) {
		return fmt.Errorf("%s has not logged %q", p.Name, text)
	}
	return nil
}

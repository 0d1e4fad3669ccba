package manual

import (
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// newCloudSite is like newSite, but the replicas' machines have hostnames such as ip-10-0-0-1, which
// only they can resolve. Everyone else knows them as lookup1, and so on.
func newCloudSite(t *testing.T, others ...string) *site {
	t.Helper()
	s := newSite(t, others...)
	for name, m := range s.machines {
		if strings.HasPrefix(name, "lookup") {
			m.cloudHostname = "ip-" + strings.ReplaceAll(m.node.IP, ".", "-")
			m.run("hostname " + m.cloudHostname)
		}
	}
	s.setHosts(s.hosts)
	return s
}

// alsoInTheCloud runs a test on a site from newSite. In the long run, it also runs it on a cloud site.
func alsoInTheCloud(t *testing.T, others []string, test func(*testing.T, *site)) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) { test(t, newSite(t, others...)) })
	t.Run("cloud", func(t *testing.T) {
		harness.Long(t)
		test(t, newCloudSite(t, others...))
	})
}

package doctor

import (
	"github.com/raftlookupd/raftlookupd/cmd/internal/startfiles"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

// checkFiles checks the certificates, the gossip keys, the auth file and the networks file.
func (m machine) checkFiles() []Finding {
	errs, expiring := startfiles.Check(m.source, m.Config)
	return append(fileErrors(errs), expiring...)
}

func fileErrors(errs []error) (found []Finding) {
	for _, err := range errs {
		found = append(found, Finding{
			Severity: api.Problem,
			What:     "a configured file is unusable: " + err.Error(),
			Why:      "the replica cannot start",
			Do:       "repair the file; if it is a certificate, examine it with: `lookupctl tls inspect FILE`",
		})
	}
	return found
}

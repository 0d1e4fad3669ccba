package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/internal/startfiles"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
)

// checkFiles checks the certificates, the gossip keys, the auth file and the networks file.
func (m machine) checkFiles() []Finding {
	errs, expiring := Files(m.source, m.Config)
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

// Files loads the files that a configuration names, as a starting replica does. The results are the
// errors that would prevent the start, and findings about certificates that are due for renewal.
func Files(source config.Source, m config.Config) (errs []error, expiring []Finding) {
	var files startfiles.Files
	source.Do(func() { files, errs = startfiles.Load(m) })
	now := time.Now()
	if c := files.ClientTLS; c != nil {
		expiring = checkExpiry(now, c.Validity(now), m.Security.Cert)
	}
	if c := files.ClusterTLS; c != nil {
		due := checkExpiry(now, c.Validity(now), m.ClusterTLS.Cert)
		expiring = append(expiring, due...)
	}
	for i, err := range errs {
		if source.Service != nil && errors.Is(err, fs.ErrPermission) {
			errs[i] = fmt.Errorf("%w: %s", err, adviceOnPermission())
		}
	}
	return errs, expiring
}

func adviceOnPermission() string {
	if os.Geteuid() == 0 {
		return "let the service's user read the file"
	}
	return "run this command with sudo to check it as the service's user"
}

package startfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/findings"
)

// Check loads the files that a configuration names, as a starting replica does. The results are the
// errors that would prevent the start, and findings about certificates that are due for renewal.
func Check(source config.Source, m config.Config) (errs []error, expiring []api.Finding) {
	var files Files
	source.Do(func() { files, errs = Load(m) })
	now := time.Now()
	if c := files.ClientTLS; c != nil {
		expiring = CheckExpiry(now, c.Validity(now), m.Security.Cert)
	}
	if c := files.ClusterTLS; c != nil {
		due := CheckExpiry(now, c.Validity(now), m.ClusterTLS.Cert)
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

// CheckExpiry returns a finding if a certificate has expired, is due for renewal or is not valid yet.
// The last argument names the certificate.
func CheckExpiry(now time.Time, v certs.Validity, what string) []api.Finding {
	if now.Before(v.From) {
		return []api.Finding{{
			Severity: api.Problem,
			What: fmt.Sprintf("a TLS certificate is not valid until %s: %s",
				v.From.UTC().Format(time.RFC3339), findings.NameCertificate(what, v.PendingCA)),
			Why: "new TLS connections are rejected",
			Do:  "check the clocks of this machine and of the one that issued the certificate",
		}}
	}
	if v.Until.IsZero() || !findings.RenewalDue(now, v.From, v.Until) {
		if v.IgnoredCA != "" {
			return []api.Finding{findings.IgnoredCAWarning(what, v.IgnoredCA)}
		}
		return nil
	}
	do := "renew the certificate, for example with: `lookupctl tls renew`"
	if v.ExpiringCA != "" {
		do = findings.RenewCA
	}
	what = findings.NameCertificate(what, v.ExpiringCA)
	f := api.Finding{
		Severity: api.Problem,
		What:     "a TLS certificate has expired: " + what,
		Why:      "new TLS connections are rejected",
		Do:       do + "; the replica loads the new certificate without a restart",
	}
	if left := v.Until.Sub(now); left > 0 {
		f.Severity = api.Warning
		f.What = fmt.Sprintf("a TLS certificate expires in %s: %s", findings.Count(int(left.Hours()/24), "day"), what)
		f.Why = "once the certificate expires, " + f.Why
	}
	return []api.Finding{f}
}

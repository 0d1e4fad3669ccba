package daemon

import (
	"cmp"
	"os"
	"slices"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// accessFiles holds the files that admit HTTP clients. While the replica knows that it has not loaded the latest
// version of one, whoever that file admits may only read, because that version may revoke their access. Reads go
// on, because consumers would otherwise lose their nsqds.
type accessFiles struct{ auth, clientCAs accessFile }

// accessFile is one of accessFiles. Only whyReadOnly is safe for concurrent use.
type accessFile struct {
	// what names the file in messages.
	what string
	// clients names those whom the file admits.
	clients string
	// path is empty if the file admits nobody, or can have no later version.
	path       string
	isRejected bool
	// problem is nil while the file is current.
	problem atomic.Pointer[string]
}

func newAccessFiles(s config.Security) *accessFiles {
	a := &accessFiles{
		auth:      accessFile{what: "auth file", clients: "HTTP clients", path: unlessPipe(s.AuthFile)},
		clientCAs: accessFile{what: "CA file", clients: "HTTP clients with a certificate"},
	}
	if s.AuthFile != "" || s.AdmitsOnlyCertificates() {
		a.clientCAs.path = unlessPipe(s.CA)
	}
	return a
}

// unlessPipe returns "" for a pipe, which is empty whenever it is read again.
func unlessPipe(path string) string {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return ""
	}
	return path
}

// whyReadOnly implements httpapi.Config.WhyReadOnly.
func (a *accessFiles) whyReadOnly(hasCertificate bool) string {
	if hasCertificate {
		return cmp.Or(a.auth.whyReadOnly(), a.clientCAs.whyReadOnly())
	}
	return a.auth.whyReadOnly()
}

func (f *accessFile) whyReadOnly() string {
	if problem := f.problem.Load(); problem != nil {
		return "this replica allows only reads to " + f.clients + ", because " + *problem
	}
	return ""
}

// recordReload takes the result of a reload. A shortage of file descriptors or memory says nothing about the file.
func (f *accessFile) recordReload(err error) {
	if !platform.IsShortage(err) {
		f.isRejected = err != nil && f.path != ""
	}
}

// update applies the last reload and the list of stale files. A stale mount outranks a rejection, because no
// correction can reach the replica.
func (f *accessFile) update(stale []string, conditions *diag.Conditions) {
	switch {
	case slices.Contains(stale, f.path):
		f.problem.Store(new("the host has replaced its " + f.what + ", and it cannot see the new one: " +
			"follow the steps that lookupctl doctor gives for that file"))
	case f.isRejected:
		f.problem.Store(new("its " + f.what + " has become invalid or unreadable: correct the file; " +
			"the replica's log has the error"))
		conditions.Set(f.rejection())
		return
	default:
		f.problem.Store(nil)
	}
	conditions.Clear(diag.FileRejected, f.what)
}

// rejection omits the error, because that may quote a token.
func (f *accessFile) rejection() diag.Condition {
	return diag.Condition{
		Kind:    diag.FileRejected,
		Subject: f.what,
		What: diag.Replica + " refuses writes because of its " + f.what + ": " +
			f.path + " is invalid or unreadable",
		Why: diag.Replica + " keeps the previous version, which may admit a revoked client, so " + f.clients +
			" can only read there, and cannot save backups; lookups and the nsqds' registrations go on",
		Do: "correct the file, and writes resume within five seconds; keep " + diag.Replica + " running, " +
			"because it cannot start with that file; to see the error, run this on " + diag.Replica +
			": `journalctl -u raftlookupd | grep reload`",
	}
}

// checkFiles reports the files that are out of date, and limits the clients that they admit.
func (d *Daemon) checkFiles() {
	stale := d.mounts.report(&d.conditions)
	d.access.auth.update(stale, &d.conditions)
	d.access.clientCAs.update(stale, &d.conditions)
}

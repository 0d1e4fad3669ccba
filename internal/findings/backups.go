package findings

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// maxBackupLead is how far in the future the time of a backup may lie before it counts as wrong.
const maxBackupLead = time.Minute

// LaterBackup returns the later of two backup times. A time in the future comes from a wrong clock,
// and would hide that backups have stopped, so it neither replaces nor outlasts another time.
func LaterBackup(now, known, reported time.Time) time.Time {
	limit := now.Add(maxBackupLead)
	if reported.IsZero() || reported.After(limit) || (known.After(reported) && !known.After(limit)) {
		return known
	}
	return reported
}

// LastBackupOf returns the time of the last backup that any replica reports, or zero.
func LastBackupOf(f Facts) (last time.Time) {
	for _, report := range f.Reports {
		last = LaterBackup(f.Now, last, report.LastBackup)
	}
	return last
}

// checkBackups reports an overdue backup, unless the cluster has never been backed up.
func (c *checker) checkBackups() {
	last, maxAge := c.Status.LastBackup, millis(c.Reports[c.Status.ID].BackupMaxAgeMS)
	if last.IsZero() || maxAge == 0 || c.Now.Sub(last) <= maxAge {
		return
	}
	c.add(api.Finding{
		Kind:  diag.BackupOverdue,
		Since: last.Add(maxAge),
		What: fmt.Sprintf("a backup is overdue: the last one was saved at %s, and -backup-max-age is %s",
			last.UTC().Format(time.RFC3339), formatDuration(maxAge)),
		Why: "if the registry had to be restored, the changes since then would be lost",
		Do: "check that backups are scheduled, and read their log: `journalctl -u raftlookupd-backup`; " +
			"if you back up less often, raise -backup-max-age, or set it to 0",
	})
}

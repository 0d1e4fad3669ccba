package findings

import (
	"fmt"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/health"
)

const (
	// MinOpenFiles is the lowest limit on open files that is not reported.
	MinOpenFiles = 4096
	// minSuggestedFiles is the lowest limit on open files that a finding suggests.
	minSuggestedFiles = 65536
)

func (c *checker) checkFullDisks() {
	for _, m := range c.members {
		r := c.Reports[m.ID]
		if r.Fault != diag.DiskFull {
			continue
		}
		c.explained[m.ID] = true
		command := "df -h"
		if r.DataPath != "" {
			command += " " + diag.Quote(r.DataPath)
		}
		c.add(api.Finding{
			Kind:  diag.DiskFull,
			Where: []string{m.Name},
			What:  "the disk on " + diag.Replica + " is full",
			Why: m.Name + " cannot store changes, so it lists only its own nsqds and the last known registry; " +
				c.impact(),
			Do: fmt.Sprintf("check the disk usage on %[1]s: `%[2]s`; "+
				"%[1]s recovers on its own once you free some space", m.Name, command),
		})
	}
}

func (c *checker) checkSlowDisks() {
	for _, m := range c.members {
		latency := millis(m.WriteMS)
		if !m.Alive || !verdictOf(&c.Status, m).DiskSlow || c.explained[m.ID] {
			continue
		}
		f := api.Finding{
			Severity: api.Warning,
			Kind:     diag.SlowDisk,
			Where:    []string{m.Name},
			What:     fmt.Sprintf("the disk on %s is slow: a write takes %s", diag.Replica, latency),
			Do: "check for other disk activity on " + m.Name + ": `iostat -x 5`; " +
				"if there is none, stop " + m.Name + " while the other voters are healthy, move its files (only " +
				diag.DataFiles + ") to a new directory on a faster disk, give that directory to the replica's user, " +
				"name it in -data-path (under systemd, also in ReadWritePaths=), and start " + m.Name,
		}
		switch {
		case m.Role == api.RoleLeader:
			f.Why = fmt.Sprintf("%s is the leader, so every change takes at least %s", m.Name, latency)
		case m.Role != api.RoleVoter:
			f.Why = fmt.Sprintf("lookups on %s are about %s out of date", m.Name, latency)
		case latency >= health.HangingWrite:
			f.Why = m.Name + " is too slow to win an election; " + c.impact()
		default:
			f.Why = "if another voter fails, commits and elections will wait for this disk"
		}
		if latency >= health.HangingWrite {
			f.Severity = api.Problem
		}
		c.add(f)
	}
}

// checkOpenFiles reports replicas that have a low limit on open files or have used 90% of it.
func (c *checker) checkOpenFiles() {
	for _, m := range c.members {
		r := c.Reports[m.ID]
		nearLimit := r.OpenFiles*10 >= r.MaxFiles*9
		if r.MaxFiles == 0 || (r.MaxFiles >= MinOpenFiles && !nearLimit) {
			continue
		}
		suggested := max(minSuggestedFiles, 2*r.MaxFiles)
		f := api.Finding{
			Severity: api.Warning,
			Kind:     diag.FewFiles,
			Where:    []string{m.Name},
			What:     fmt.Sprintf("%s is limited to %d open files", diag.Replica, r.MaxFiles),
			Why:      "every connection from an nsqd, an HTTP client or another replica needs a file descriptor",
			Do: fmt.Sprintf("set LimitNOFILE=%[1]d in the systemd unit; to raise the limit without a restart, "+
				"run this on %[2]s: `sudo prlimit --nofile=%[1]d:%[1]d --pid $(pidof raftlookupd)`", suggested, m.Name),
		}
		if nearLimit {
			f.Severity = api.Problem
			f.What = fmt.Sprintf("%s is running out of file descriptors: %d of %d are in use",
				diag.Replica, r.OpenFiles, r.MaxFiles)
			f.Why = "at the limit, " + m.Name + " cannot accept connections from nsqds, clients or other replicas"
		}
		c.add(f)
	}
}

// checkTempDataPath reports replicas that fell back to a temporary directory for their data.
func (c *checker) checkTempDataPath() {
	for _, m := range c.Status.Members {
		if !c.Reports[m.ID].Temporary {
			continue
		}
		c.add(api.Finding{
			Kind:  diag.TempDataPath,
			Where: []string{m.Name},
			What: diag.Replica + " stores its data in a temporary directory: " +
				"-data-path is not set, and no default location is writable",
			Why: "a restart loses the tombstones, and the topics and channels that were created over HTTP; " +
				"only the topics and channels of running nsqds come back",
			Do: "restart " + m.Name + " with a permanent, writable directory: `-data-path /var/lib/raftlookupd`",
		})
	}
}

package findings

import (
	"fmt"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// fewFiles is the number of files that a replica should be able to open.
const fewFiles = 4096

func (j *judge) fullDisks() {
	for _, m := range j.members {
		r := j.Reports[m.ID]
		if r.Fault != DiskFull {
			continue
		}
		j.known[m.ID] = true
		at := ""
		if r.DataPath != "" {
			at = " " + Quote(r.DataPath)
		}
		j.add(api.Finding{
			Severity: api.Problem,
			Kind:     DiskFull,
			Where:    []string{m.Name},
			What:     "the disk of " + m.Name + " is full",
			Why:      fmt.Sprintf("%s takes no nsqds and stores no changes; %s", m.Name, j.effect()),
			Do:       fmt.Sprintf("make room, and it goes on by itself; on %s: `df -h%s`", m.Name, at),
		})
	}
}

func (j *judge) slowDisks() {
	for _, m := range j.members {
		write := time.Duration(m.WriteMS) * time.Millisecond
		if !m.Alive || write < j.SlowWrite || j.SlowWrite == 0 || j.known[m.ID] {
			continue
		}
		slow := api.Finding{
			Severity: api.Warning,
			Kind:     SlowDisk,
			Where:    []string{m.Name},
			What:     fmt.Sprintf("the disk of %s is slow: a write takes %s", m.Name, write),
			Do: fmt.Sprintf(
				"find what else uses that disk, or move the data path to a faster one; on %s: `iostat -x 5`", m.Name),
		}
		switch {
		case m.Role == api.RoleLeader:
			slow.Why = m.Name + " leads, so each change takes at least that long"
		case m.Role != api.RoleVoter:
			slow.Why = "lookups there are older by that time"
		case write >= HangingWrite:
			slow.Why = m.Name + " could not win an election in time; " + j.effect()
		default:
			slow.Why = "when another voter fails, changes and elections wait for this disk"
		}
		if write >= HangingWrite {
			slow.Severity = api.Problem
		}
		j.add(slow)
	}
}

// files is about replicas that may open few files.
func (j *judge) files() {
	for _, m := range j.members {
		r := j.Reports[m.ID]
		full := r.OpenFiles*10 >= r.MaxFiles*9
		if r.MaxFiles == 0 || r.MaxFiles >= fewFiles && !full {
			continue
		}
		f := api.Finding{
			Severity: api.Warning,
			Kind:     FewFiles,
			Where:    []string{m.Name},
			What:     fmt.Sprintf("%s may open only %d files", m.Name, r.MaxFiles),
			Why:      "each nsqd, each HTTP client and each replica needs one",
			Do: fmt.Sprintf(
				"for good, set LimitNOFILE=65536 in its unit; at once, on %s: `sudo prlimit --nofile=65536:65536 --pid $(pidof raftlookupd)`", m.Name),
		}
		if full {
			f.Severity, f.What = api.Problem,
				fmt.Sprintf("%s has %d files open, and may open only %d", m.Name, r.OpenFiles, r.MaxFiles)
			f.Why = "it refuses connections of nsqds, clients and other replicas; each needs one"
		}
		j.add(f)
	}
}

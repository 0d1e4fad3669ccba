package report

import (
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestAdviceForADiskFault(t *testing.T) {
	const reset = "if other voters are healthy and have a quorum without it, stop " + diag.Replica + ", " +
		diag.MoveDataFiles + " and start it again; otherwise, " + storage.RestoreAdvice
	for _, c := range []struct {
		err    error
		role   api.Role
		advice string // If it is empty, there is no condition.
	}{
		{nil, api.RoleVoter, ""},
		{syscall.EIO, api.RoleVoter, "once the disk takes writes"},
		{storage.ErrCorruptEntry, api.RoleVoter, reset},
		{storage.ErrUnreadablePage, api.RoleVoter, reset},
		{storage.ErrDiskFull, api.RoleVoter, ""},
		{storage.ErrDiskFull, api.RoleNone, "free some space"},
	} {
		space := storage.NewSpace()
		space.Note(c.err)
		var reported diag.Conditions // It truncates a text that is too long for a report.
		for _, condition := range DiskConditions(space, c.role) {
			reported.Set(condition)
		}
		got := reported.Active()
		if (len(got) == 0) != (c.advice == "") || (len(got) > 0 && !strings.Contains(got[0].Do, c.advice)) {
			t.Errorf("%v: conditions %+v", c, got)
		}
	}
}

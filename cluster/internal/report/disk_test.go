package report

import (
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

func TestAdviceForADiskFault(t *testing.T) {
	for _, c := range []struct {
		err      error
		tolerant bool
		role     api.Role
		advice   string // If it is empty, there is no condition.
	}{
		{nil, true, api.RoleVoter, ""},
		{syscall.EIO, true, api.RoleVoter, "once the disk takes writes"},
		{storage.ErrCorruptEntry, true, api.RoleVoter, "empty data path"},
		{storage.ErrUnreadablePage, true, api.RoleVoter, "empty data path"},
		{storage.ErrDiskFull, true, api.RoleVoter, ""},
		{storage.ErrDiskFull, true, api.RoleNone, "free some space"},
		{storage.ErrDiskFull, false, api.RoleNone, ""},
	} {
		space := storage.NewSpace()
		space.Tolerant = c.tolerant
		space.Note(c.err)
		got := DiskConditions(space, c.role)
		if (len(got) == 0) != (c.advice == "") || (len(got) > 0 && !strings.Contains(got[0].Do, c.advice)) {
			t.Errorf("%v: conditions %+v", c, got)
		}
	}
}

package netlab

import (
	"errors"
	"path/filepath"
	"syscall"
	"testing"
)

func TestLimitMemory(t *testing.T) {
	_, nodes := lab(t, "a")
	if err := CheckMemory(); err != nil {
		t.Skip(err)
	}
	for _, limit := range []int64{8 << 20, 64 << 20} {
		p, err := nodes[0].Start("dd", "sh", "-c", "kill -STOP $$; exec dd if=/dev/zero of=/dev/null count=1 bs=32M")
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, func() error {
			if s := state(t, p); s != "T" {
				return errors.New(s)
			}
			return nil
		})
		end, err := p.LimitMemory(limit)
		if err := errors.Join(err, p.Signal(syscall.SIGCONT)); err != nil {
			t.Fatal(err)
		}
		<-p.Exited
		if enough := limit > 32<<20; p.Cmd.ProcessState.Success() != enough {
			t.Errorf("with a limit of %d bytes, the process exited with %v", limit, p.Cmd.ProcessState)
		}
		if err := end(); err != nil {
			t.Error(err)
		}
	}
	me, err := self()
	if err != nil {
		t.Fatal(err)
	}
	if left, err := filepath.Glob(filepath.Join(groups, me.prefix()+"*")); len(left) > 0 || err != nil {
		t.Errorf("groups are left: %v (%v)", left, err)
	}
}

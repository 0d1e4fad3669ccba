package netlab

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestSlowSyncs(t *testing.T) {
	_, nodes := lab(t, "a")
	a := nodes[0]
	if err := a.MaySlowSyncs(); err != nil {
		t.Fatal(err)
	}
	write := func(file string) *Process {
		t.Helper()
		p, err := a.Start("dd", "dd", "if=/dev/zero", "of="+file, "count=1", "conv=fsync")
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, func() error {
			_, err := os.Stat(filepath.Join(a.Dir, file))
			return err
		})
		return p
	}
	ends := func(p *Process) {
		t.Helper()
		if code, err := p.ExitCode(time.Minute); code != 0 || err != nil {
			t.Fatalf("exit code %d, %v: %s", code, err, p.Tail(3))
		}
	}
	const by = 300 * time.Millisecond
	first, second := a.SlowSyncs(by), a.SlowSyncs(by)
	begin := time.Now()
	ends(write("slow"))
	if took := time.Since(begin); took < 2*by {
		t.Errorf("a program that syncs once exited after %v, want %v", took, 2*by)
	}
	first()
	second()
	end := a.SlowSyncs(time.Hour)
	p := write("later")
	if p.HasExited() {
		t.Error("the sync did not block")
	}
	end()
	ends(p)
	a.SlowSyncs(time.Hour)
	write("killed").Kill()
}

// TestSlowSyncsKillNoOtherProgram checks that the exit of a program with slow syncs does not kill
// this process's other children.
func TestSlowSyncsKillNoOtherProgram(t *testing.T) {
	l, nodes := lab(t, "a")
	slow, err := l.Add("slow")
	if err == nil {
		err = slow.MaySlowSyncs()
	}
	if err != nil {
		t.Fatal(err)
	}
	var others []*Process
	for range 20 {
		p, err := nodes[0].Start("sleep", "sleep", "60")
		if err != nil {
			t.Fatal(err)
		}
		others = append(others, p)
		if p, err = slow.Start("true", "true"); err != nil {
			t.Fatal(err)
		}
		<-p.Exited
	}
	for _, p := range others {
		if p.HasExited() {
			t.Fatal("an unrelated program was killed")
		}
	}
}

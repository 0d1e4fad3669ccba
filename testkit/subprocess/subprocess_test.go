package subprocess

import (
	"os/exec"
	"testing"
	"time"
)

func TestProcess(t *testing.T) {
	t.Setenv("RAFTLOOKUPD_NAME", "r1")
	cmd := exec.Command("sh", "-c", `echo "name $RAFTLOOKUPD_NAME"; echo last; exit 3`)
	cmd.Dir = t.TempDir()
	p, err := StartLogged("shell", cmd)
	if err != nil {
		t.Fatal(err)
	}
	if code, err := p.ExitCode(time.Minute); code != 3 || err != nil || !p.HasExited() {
		t.Errorf("exit code %d, %v; want 3", code, err)
	}
	if all, last := p.Tail(9), p.Tail(1); all != "name \nlast" || last != "last" {
		t.Errorf("the log has %q and ends with %q", all, last)
	}
}

func TestKill(t *testing.T) {
	p, err := Start("sleep", exec.Command("sleep", "60"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.ExitCode(0); err == nil || p.HasExited() {
		t.Error("the process exited on its own")
	}
	p.Kill()
	if code, err := p.ExitCode(time.Minute); code != -1 || err != nil {
		t.Errorf("exit code %d, %v; want -1", code, err)
	}
}

func TestFreeAddresses(t *testing.T) {
	free, err := FreeAddresses(2)
	if err != nil || free[0] == free[1] || !IsFree(free[0]) {
		t.Errorf("addresses %q, %v", free, err)
	}
}

// Two allocators stand for two test binaries that start their search at the same block, and that
// have not started programs on their ports yet.
func TestAllocatorsShareNoPort(t *testing.T) {
	var first, second allocator
	seen := make(map[string]bool)
	for _, a := range []*allocator{&first, &second, &first, &second} {
		addresses, err := a.take(blockSize)
		if err != nil {
			t.Fatal(err)
		}
		for _, address := range addresses {
			if seen[address] {
				t.Fatalf("%s was handed out twice", address)
			}
			seen[address] = true
		}
	}
}

func TestNoPortFollowsAReservedOne(t *testing.T) {
	var a allocator
	if _, err := a.take(1); err != nil {
		t.Fatal(err)
	}
	defer a.reserved[0].Close()
	if below := loopback(a.ports[0] - 1); below == a.reserved[0].Addr().String() {
		t.Errorf("%s accepts connections and never responds", below)
	}
}

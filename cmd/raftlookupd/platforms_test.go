package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// programs holds the release builds of raftlookupd and lookupctl for one platform.
type programs struct {
	dir      string
	emulator []string // the command prefix that runs them on another platform
}

// TestPrograms runs the released programs of this platform. `make smoke` also runs those for
// linux/arm64 under QEMU, which takes minutes to compile them once.
func TestPrograms(t *testing.T) {
	const qemu = "qemu-aarch64-static"
	t.Run("native", func(t *testing.T) {
		p := build(t, runtime.GOOS, runtime.GOARCH)
		p.walk(t)
		p.checkGOGC(t)
	})
	t.Run("arm64", func(t *testing.T) {
		if os.Getenv("SMOKE") == "" {
			t.Skip("only with SMOKE=1, as `make smoke` has it")
		}
		if _, err := exec.LookPath(qemu); err != nil {
			if os.Getenv("E2E_STRICT") != "" {
				t.Fatal(err)
			}
			t.Skipf("%v: not checked (Debian package qemu-user-static)", err)
		}
		build(t, "linux", "arm64", qemu).walk(t)
	})
}

// build builds the programs with the flags of a release.
func build(t *testing.T, goos, goarch string, emulator ...string) programs {
	t.Helper()
	p := programs{t.TempDir(), emulator}
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o",
		p.dir+string(filepath.Separator), "../...")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return p
}

// command returns a command that runs one of the programs.
func (p programs) command(name string, args ...string) *exec.Cmd {
	all := append(append(p.emulator[:len(p.emulator):len(p.emulator)], filepath.Join(p.dir, name)), args...)
	return exec.Command(all[0], all[1:]...)
}

// start starts a replica, and returns its HTTP address.
func (p programs) start(t *testing.T, data string) (*subprocess.Process, string) {
	t.Helper()
	at, err := subprocess.FreeAddresses(4)
	if err != nil {
		t.Fatal(err)
	}
	cmd := p.command("raftlookupd", "-data-path="+data, "-broadcast-address=127.0.0.1",
		"-tcp-address="+at[0], "-http-address="+at[1], "-cluster-address="+at[2], "-gossip-address="+at[3])
	cmd.Dir = t.TempDir()
	replica, err := subprocess.StartLogged("raftlookupd", cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		replica.Kill()
		if t.Failed() {
			t.Log(replica.Tail(30))
		}
	})
	return replica, at[1]
}

// walk checks the platform-dependent behavior: the registry survives a shutdown and a kill, and a
// second process cannot open the same data path.
func (p programs) walk(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	replica, address := p.start(t, data)
	eventually.True(t, eventually.Soon, "a topic is created", func() error {
		resp, err := http.Post("http://"+address+"/topic/create?topic=orders", "", nil)
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status)
		}
		return errors.Join(err, resp.Body.Close())
	})
	second, _ := p.start(t, data)
	if code, err := second.ExitCode(eventually.Soon); code != exitFailed || err != nil ||
		!strings.Contains(second.Tail(1), "in use by another process") {
		t.Errorf("a second process with the same data path: exit code %d, %v, %s", code, err, second.Tail(1))
	}
	if err := replica.Interrupt(); err != nil {
		t.Fatal(err)
	}
	if code, err := replica.ExitCode(eventually.Soon); code != 0 || err != nil {
		t.Errorf("after an interrupt: exit code %d, %v; want 0", code, err)
	}
	for range 2 {
		replica, address = p.start(t, data)
		eventually.True(t, eventually.Soon, "the topic is there after a restart", func() error {
			out, err := p.command("lookupctl", "--addr="+address, "topics").CombinedOutput()
			if err != nil || !strings.Contains(string(out), "orders") {
				return errors.Join(errors.New(string(out)), err)
			}
			return nil
		})
		replica.Kill()
	}
}

// checkGOGC checks that a replica keeps an operator's GOGC. By itself, it would collect at a heap of about 8 MB.
func (p programs) checkGOGC(t *testing.T) {
	t.Setenv("GOGC", "10000")
	t.Setenv("GOMEMLIMIT", "off")
	_, address := p.start(t, t.TempDir())
	var profile []byte
	eventually.True(t, eventually.Soon, "the replica serves its heap profile", func() error {
		resp, err := http.Get("http://" + address + "/debug/pprof/heap?debug=1")
		if err != nil {
			return err
		}
		profile, err = io.ReadAll(resp.Body)
		return errors.Join(err, resp.Body.Close())
	})
	_, rest, _ := strings.Cut(string(profile), "# NextGC = ")
	var goal int64
	if _, err := fmt.Sscan(rest, &goal); err != nil || goal < 100<<20 {
		t.Errorf("with GOGC=10000, the next collection is at %d bytes, error %v", goal, err)
	}
}

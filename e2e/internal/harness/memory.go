package harness

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// CorruptMemory simulates a memory error: it flips a bit in the last byte of every occurrence of
// text in the process's private writable memory.
func CorruptMemory(t *testing.T, p *Process, text string) {
	t.Helper()
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.Pid()), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer memory.Close()
	var found []int64
	for line := range strings.Lines(string(maps)) {
		var from, to uint64
		var rights string
		if _, err := fmt.Sscanf(line, "%x-%x %s", &from, &to, &rights); err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		if rights != "rw-p" {
			continue
		}
		// Ignore read errors, because unreadable regions hold none of the program's data.
		held, _ := io.ReadAll(io.NewSectionReader(memory, int64(from), int64(to-from)))
		for at := 0; ; {
			next := bytes.Index(held[at:], []byte(text))
			if next < 0 {
				break
			}
			found = append(found, int64(from)+int64(at+next))
			at += next + len(text)
		}
	}
	// Some copies were garbage, whose memory may hold a pointer by now, so check each again.
	defer suspend(t, p)()
	corrupted, current := 0, make([]byte, len(text))
	for _, at := range found {
		if _, err := memory.ReadAt(current, at); err != nil || string(current) != text {
			continue
		}
		current[len(text)-1] ^= 1
		if _, err := memory.WriteAt(current, at); err != nil {
			t.Fatal(err)
		}
		corrupted++
	}
	if corrupted == 0 {
		t.Fatalf("%s does not hold %q", p.Name, text)
	}
}

// suspend stops a process, and waits until none of its threads runs.
func suspend(t *testing.T, p *Process) (resume func()) {
	t.Helper()
	if err := p.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	Eventually(t, Timeout, func() error {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.Pid()))
		for _, thread := range threads {
			if stat, _ := os.ReadFile(thread); !bytes.Contains(stat, []byte(") T ")) {
				return fmt.Errorf("a thread of %s has not stopped: %s", p.Name, stat)
			}
		}
		return err
	})
	return func() { _ = p.Cmd.Process.Signal(syscall.SIGCONT) }
}

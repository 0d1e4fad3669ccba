package harness

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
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
	corrupted := 0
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
		for at := 0; ; corrupted++ {
			next := bytes.Index(held[at:], []byte(text))
			if next < 0 {
				break
			}
			at += next + len(text)
			if _, err := memory.WriteAt([]byte{text[len(text)-1] ^ 1}, int64(from)+int64(at)-1); err != nil {
				t.Fatal(err)
			}
		}
	}
	if corrupted == 0 {
		t.Fatalf("%s does not hold %q", p.Name, text)
	}
}

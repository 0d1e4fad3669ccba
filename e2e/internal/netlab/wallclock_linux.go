package netlab

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"
)

// readClock is machine code that replaces the vDSO's clock_gettime, through which Go and libc read
// clocks. The replacement makes the real system call and adds an offset to the wall clock.
var readClock = []byte{
	0xb8, 228, 0, 0, 0, // mov eax, SYS_clock_gettime
	0x0f, 0x05, // syscall
	0x85, 0xff, // test edi, edi: CLOCK_REALTIME is 0
	0x75, 7, // jne to the end
	0x48, 0x81, 0x06, 0, 0, 0, 0, // add qword ptr [rsi], seconds
	0xc3, // ret
}

// SetWallClock sets the process's wall clock ahead of the host's by the given amount. It can fail
// transiently, so callers should retry.
func (p *Process) SetWallClock(ahead time.Duration) error {
	if runtime.GOARCH != "amd64" {
		return errors.ErrUnsupported
	}
	if err := p.Pause(); err != nil {
		return err
	}
	// Resume fails only if the process has exited.
	defer p.Resume()
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", p.Pid()), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer memory.Close()
	begin, end, err := p.clockCode(memory)
	if err != nil {
		return fmt.Errorf("find the clock of %s: %w", p.Name, err)
	}
	if err := p.checkStoppedOutside(begin, end); err != nil {
		return err
	}
	code := bytes.Clone(readClock)
	binary.LittleEndian.PutUint32(code[len(code)-5:], uint32(int32(ahead.Seconds())))
	_, err = memory.WriteAt(code, int64(begin))
	return err
}

// clockCode returns the address range of clock_gettime in the process.
func (p *Process) clockCode(memory *os.File) (begin, end uint64, err error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", p.Pid()))
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if !strings.HasSuffix(line, "[vdso]\n") {
			continue
		}
		if _, err := fmt.Sscanf(line, "%x-%x", &begin, &end); err != nil {
			return 0, 0, err
		}
		image := make([]byte, end-begin)
		if _, err := memory.ReadAt(image, int64(begin)); err != nil {
			return 0, 0, err
		}
		file, err := elf.NewFile(bytes.NewReader(image))
		if err != nil {
			return 0, 0, err
		}
		symbols, err := file.DynamicSymbols()
		for _, s := range symbols {
			if s.Name == "__vdso_clock_gettime" && s.Size >= uint64(len(readClock)) {
				return begin + s.Value, begin + s.Value + s.Size, nil
			}
		}
		return 0, 0, errors.Join(err, errors.New("the vDSO has no clock_gettime"))
	}
	return 0, 0, errors.New("the process has no vDSO")
}

// checkStoppedOutside checks that all threads of a paused process have stopped, and that no thread
// is executing in the given address range.
func (p *Process) checkStoppedOutside(begin, end uint64) error {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/syscall", p.Pid()))
	for _, thread := range threads {
		text, failed := os.ReadFile(thread)
		if failed != nil {
			return failed
		}
		// For a stopped thread, the last field is the program counter (proc(5)).
		fields := strings.Fields(string(text))
		if len(fields) < 2 {
			return fmt.Errorf("a thread of %s is still running", p.Name)
		}
		var at uint64
		if _, err := fmt.Sscanf(fields[len(fields)-1], "0x%x", &at); err != nil {
			return err
		}
		if begin <= at && at < end {
			return fmt.Errorf("a thread of %s is reading a clock", p.Name)
		}
	}
	return err
}

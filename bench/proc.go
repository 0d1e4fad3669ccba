package bench

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// clockTick is the unit of times in /proc/PID/stat. USER_HZ is 100 on every Linux.
const clockTick = 10 * time.Millisecond

// parseCPU sums utime and stime, fields 14 and 15 of /proc/PID/stat. The process name in field 2
// may contain spaces and parentheses, so fields are counted from the end of the name.
func parseCPU(stat string) (time.Duration, error) {
	// first is the number of the first field after the name.
	const first = 3
	_, afterName, found := strings.CutLast(stat, ") ")
	if !found {
		return 0, fmt.Errorf("no name in %q", stat)
	}
	fields := strings.Fields(afterName)
	if len(fields) <= 15-first {
		return 0, fmt.Errorf("%d fields in %q", len(fields), stat)
	}
	var ticks int64
	for _, field := range fields[14-first : 16-first] {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("read CPU time: %w", err)
		}
		ticks += n
	}
	return time.Duration(ticks) * clockTick, nil
}

// resident is the resident memory of a process, in bytes.
type resident struct {
	all float64
	// file is the resident memory that is backed by mapped files: the binary and a replica's Raft
	// log.
	file float64
}

func (r resident) anonymous() float64 { return r.all - r.file }

// parseResident parses the contents of /proc/PID/status.
func parseResident(status string) (resident, error) {
	var r resident
	for line := range strings.Lines(status) {
		name, value, _ := strings.Cut(line, ":")
		var to *float64
		switch name {
		case "VmRSS":
			to = &r.all
		case "RssFile":
			to = &r.file
		default:
			continue
		}
		n, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
		if err != nil {
			return r, fmt.Errorf("read %s: %w", name, err)
		}
		*to = float64(n) * kibibyte
	}
	if r.all == 0 {
		return r, errors.New("no VmRSS: the process may have exited")
	}
	return r, nil
}

func readProc(pid int, file string) (string, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	if err != nil {
		return "", fmt.Errorf("read process statistics: %w", err)
	}
	return string(text), nil
}

func (p *process) cpu() (time.Duration, error) {
	text, err := readProc(p.Pid(), "stat")
	if err != nil {
		return 0, err
	}
	return parseCPU(text)
}

func (p *process) resident() (resident, error) {
	text, err := readProc(p.Pid(), "status")
	if err != nil {
		return resident{}, err
	}
	return parseResident(text)
}

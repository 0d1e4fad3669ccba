package netlab

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

// clocks returns the wall clock of the node's server, and the uptime as a new program sees it.
func clocks(t *testing.T, l *Lab, n *Node) (wall time.Time, up time.Duration) {
	t.Helper()
	client := l.Client(patience)
	defer client.CloseIdleConnections()
	resp, err := client.Get("http://" + n.IP + ":80")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	p, err := n.Start("uptime", "cat", "/proc/uptime")
	if err != nil {
		t.Fatal(err)
	}
	<-p.Exited
	defer os.Remove(p.LogPath)
	var second int64
	var uptime float64
	if _, err := fmt.Sscan(string(text)+" "+p.Tail(1), &second, &uptime); err != nil {
		t.Fatal(err)
	}
	return time.Unix(second, 0), time.Duration(uptime * float64(time.Second))
}

func TestClocks(t *testing.T) {
	l, nodes := lab(t, "a")
	n := nodes[0]
	const slack = 20 * time.Second // the machine may be busy
	_, start := clocks(t, l, n)
	for _, ahead := range []time.Duration{time.Hour, -time.Hour, 0, -start / 2} {
		n.SetUptime(max(ahead, -start/2))
		eventually(t, func() error { return n.processes[0].SetWallClock(ahead) })
		wall, up := clocks(t, l, n)
		if off := time.Until(wall) - ahead; off.Abs() > slack {
			t.Errorf("the wall clock is %v off when it should be %v ahead", off, ahead)
		}
		if off := up - start - max(ahead, -start/2); off.Abs() > slack {
			t.Errorf("the uptime is %v off when it should be %v ahead", off, ahead)
		}
	}
}

// state returns the state letter of a process (proc(5)).
func state(t *testing.T, p *Process) string {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))[0]
}

func TestPausesOverlap(t *testing.T) {
	_, nodes := lab(t, "a")
	p := nodes[0].processes[0]
	for _, step := range []struct {
		what   func() error
		paused bool
	}{{p.Pause, true}, {p.Pause, true}, {p.Resume, true}, {p.Resume, false}} {
		if err := step.what(); err != nil {
			t.Fatal(err)
		}
		eventually(t, func() error {
			if got := state(t, p); (got == "T") != step.paused {
				return fmt.Errorf("state %s, paused should be %v", got, step.paused)
			}
			return nil
		})
	}
}

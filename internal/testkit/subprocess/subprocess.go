package subprocess

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// outputPatience bounds how long Exited waits for the output of a program that has ended, because
// its own children may hold it open.
const outputPatience = 10 * time.Second

// Process is a program that runs or has ended.
type Process struct {
	Name    string
	LogPath string // file that StartLogged appends the output to
	Cmd     *exec.Cmd
	// closed when the program has ended and its output is complete; Cmd.ProcessState is valid from then on
	Exited chan struct{}
}

// Start starts a command. Without Env it gets Environ. On Linux the kernel kills the program when this process dies.
func Start(name string, cmd *exec.Cmd) (*Process, error) {
	p := &Process{Name: name, Cmd: cmd, Exited: make(chan struct{})}
	cmd.SysProcAttr, cmd.WaitDelay = DieWithParent(), outputPatience
	if cmd.Env == nil {
		cmd.Env = Environ()
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	go func() {
		defer close(p.Exited)
		_ = cmd.Wait() // ProcessState tells how it ended
	}()
	return p, nil
}

// StartLogged starts a command as Start does. Output that has no other place is appended to
// <name>.log in the command's directory.
func StartLogged(name string, cmd *exec.Cmd) (*Process, error) {
	path := filepath.Join(cmd.Dir, name+".log")
	log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, fmt.Errorf("open log of %s: %w", name, err)
	}
	defer func() { _ = log.Close() }() // the program has its own descriptor
	if cmd.Stdout == nil {
		cmd.Stdout, cmd.Stderr = log, log
	}
	p, err := Start(name, cmd)
	if err == nil {
		p.LogPath = path
	}
	return p, err
}

// Environ returns the environment of this process without the settings of raftlookupd.
func Environ() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "RAFTLOOKUPD_") })
}

// Pid returns the number of the process.
func (p *Process) Pid() int { return p.Cmd.Process.Pid }

// Interrupt tells the program to stop, as Ctrl-C does.
func (p *Process) Interrupt() error { return interrupt(p.Cmd.Process) }

// Kill ends the program as kill -9 does, and returns when it has ended.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill() // fails only when it has ended already
	<-p.Exited
}

// HasExited reports whether the program has ended.
func (p *Process) HasExited() bool {
	select {
	case <-p.Exited:
		return true
	default:
		return false
	}
}

// ExitCode waits until the program has ended by itself. The code is -1 when a signal has ended it.
func (p *Process) ExitCode(within time.Duration) (int, error) {
	select {
	case <-p.Exited:
		return p.Cmd.ProcessState.ExitCode(), nil
	case <-time.After(within):
		return 0, fmt.Errorf("%s did not exit within %v", p.Name, within)
	}
}

// Tail returns the last lines of the log.
func (p *Process) Tail(lines int) string {
	text, err := os.ReadFile(p.LogPath)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

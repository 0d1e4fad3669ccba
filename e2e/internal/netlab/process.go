package netlab

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"syscall"

	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// Process is a program that runs in a node.
type Process struct {
	*subprocess.Process

	mu sync.Mutex
	// pauseCount counts the active pauses.
	pauseCount int
}

// Start starts a program that logs to <name>.log in the node's directory. The program is killed
// when the lab is closed or the calling process exits.
func (n *Node) Start(name, program string, args ...string) (*Process, error) {
	program, args = n.withUptime(n.withHostname(program, args))
	if n.Prioritized {
		program, args = "nice", append([]string{"-n", "-10", program}, args...)
	}
	cmd := n.command(program, args...)
	cmd.Dir = n.Dir
	if n.log != nil {
		cmd.Stdout = n.log
		cmd.Stderr = n.log
	}
	started, err := n.launch(func() (*subprocess.Process, error) { return subprocess.StartLogged(name, cmd) })
	if err != nil {
		return nil, err
	}
	p := &Process{Process: started}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.processes = append(slices.DeleteFunc(n.processes, (*Process).HasExited), p)
	return p, nil
}

// Signal sends a signal.
func (p *Process) Signal(sig syscall.Signal) error {
	if err := p.Cmd.Process.Signal(sig); err != nil {
		return fmt.Errorf("send %v to %s: %w", sig, p.Name, err)
	}
	return nil
}

// Pause suspends the process until Resume. Its connections stay open but are not read. Pauses nest:
// the process continues once Resume has been called for every Pause.
func (p *Process) Pause() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	p.pauseCount++
	return nil
}

// Resume undoes one Pause.
func (p *Process) Resume() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pauseCount--; p.pauseCount > 0 {
		return nil
	}
	return p.Signal(syscall.SIGCONT)
}

// Stop sends SIGTERM, waits for the process to exit, and returns its exit code.
func (p *Process) Stop(ctx context.Context) (int, error) {
	if err := p.Signal(syscall.SIGTERM); err != nil {
		return 0, err
	}
	select {
	case <-p.Exited:
		return p.Cmd.ProcessState.ExitCode(), nil
	case <-ctx.Done():
		return 0, fmt.Errorf("%s did not exit: %w", p.Name, ctx.Err())
	}
}

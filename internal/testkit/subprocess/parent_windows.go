package subprocess

import (
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// DieWithParent puts a child into a process group of its own, because interrupt reaches a whole
// group. Windows has no signal for the death of a parent.
func DieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: windows.CREATE_NEW_PROCESS_GROUP}
}

// interrupt sends Ctrl-Break, because a group of its own does not get Ctrl-C. Go's programs take both for SIGINT.
func interrupt(p *os.Process) error {
	return windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(p.Pid))
}

//go:build unix

package harness

import (
	"os"
	"syscall"
)

// ProcessAttributes returns the attributes of a child process; see [Command] for group.
// On Linux the child dies with this process.
func ProcessAttributes(group bool) *syscall.SysProcAttr {
	a := &syscall.SysProcAttr{Setpgid: group}
	dieWithParent(a)
	return a
}

// SignalGroup sends a signal to the process group that leader was started with.
func SignalGroup(leader *os.Process, s syscall.Signal) error { return syscall.Kill(-leader.Pid, s) }

func (p *Process) pause() error  { return p.Signal(syscall.SIGSTOP) }
func (p *Process) resume() error { return p.Signal(syscall.SIGCONT) }

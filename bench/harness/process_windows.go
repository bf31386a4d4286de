package harness

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// ProcessAttributes returns the attributes of a child process; see [Command] for group.
func ProcessAttributes(group bool) *syscall.SysProcAttr {
	if !group {
		return nil
	}
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// SignalGroup sends Ctrl-Break to the process group that leader was started with.
// SIGKILL kills the leader alone.
func SignalGroup(leader *os.Process, s syscall.Signal) error {
	if s == syscall.SIGKILL {
		return leader.Kill()
	}
	return windows.GenerateConsoleCtrlEvent(windows.CTRL_BREAK_EVENT, uint32(leader.Pid))
}

var errNoPause = fmt.Errorf("harness: pause a process on Windows: %w", errors.ErrUnsupported)

func (*Process) pause() error  { return errNoPause }
func (*Process) resume() error { return errNoPause }

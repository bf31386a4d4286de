package harness

import "syscall"

// dieWithParent has the kernel kill the process when the thread that starts it ends,
// at the latest with this process. Threads of Go programs do not end before that,
// except those that a goroutine has locked permanently.
func dieWithParent(a *syscall.SysProcAttr) { a.Pdeathsig = syscall.SIGKILL }

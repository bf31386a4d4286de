//go:build unix && !linux

package harness

import "syscall"

// dieWithParent does nothing: only Linux has the signal for it.
func dieWithParent(*syscall.SysProcAttr) {}

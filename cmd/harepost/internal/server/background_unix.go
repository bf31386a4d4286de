//go:build unix

package server

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// backgroundNice gives a process about a tenth of the share of a busy CPU that the server gets.
const backgroundNice = 10

// startInBackground starts a command at a low priority, and as Linux's first choice when memory runs
// out. Linux sets priorities by thread, so only a process group reaches all of them.
func startInBackground(c *exec.Cmd) error {
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err := c.Start()
	if err == nil {
		_ = syscall.Setpriority(syscall.PRIO_PGRP, c.Process.Pid, backgroundNice) // it also works at the normal priority
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", c.Process.Pid), []byte("1000"), 0)
	}
	return err
}

package schedpolicy

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"

	"golang.org/x/sys/unix"
)

// SetBatch gives SCHED_BATCH to all threads of this process, also to those that start
// later. It returns an error if the kernel refuses.
//
// A policy belongs to a thread, and a new thread inherits the policy of the thread that starts it. A
// thread without SCHED_BATCH may start another thread while the threads are listed. So SetBatch lists
// the threads again until all of them have SCHED_BATCH: then no thread is left that could start a
// thread without it. (syscall.AllThreadsSyscall fails in programs that use cgo.)
func SetBatch() error {
	for {
		changed, err := setBatchOnce()
		if err != nil {
			return fmt.Errorf("schedpolicy: set SCHED_BATCH: %w", err)
		}
		if !changed {
			return nil
		}
	}
}

// setBatchOnce lists the threads once. It reports whether one of them had another
// policy.
func setBatchOnce() (changed bool, err error) {
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return false, err
	}
	for _, task := range tasks {
		thread, err := strconv.Atoi(task.Name())
		if err != nil {
			return false, err
		}
		set, err := setPolicy(thread, unix.SCHED_BATCH)
		if err != nil && !errors.Is(err, unix.ESRCH) { // it has ended
			return false, err
		}
		changed = changed || set
	}
	return changed, nil
}

// setPolicy sets the policy of a thread, 0 being the calling one, and keeps its nice
// value. It reports whether the thread had another policy.
func setPolicy(thread int, policy uint32) (changed bool, err error) {
	old, err := unix.SchedGetAttr(thread, 0)
	if err != nil || old.Policy == policy {
		return false, err
	}
	return true, unix.SchedSetAttr(thread, &unix.SchedAttr{Policy: policy, Nice: old.Nice}, 0)
}

// StartNormal starts a command with the normal scheduling policy, SCHED_OTHER, also if
// this process has SCHED_BATCH.
//
// The new process inherits the policy of the thread that starts it. So that thread has
// the normal policy for as long as that takes. It is locked, and the Go runtime starts
// no threads from a locked one: no other thread of this process inherits it.
func StartNormal(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own, err := unix.SchedGetAttr(0, 0)
	if err != nil || own.Policy != unix.SCHED_BATCH {
		return cmd.Start() // where the policy cannot be read, SetBatch has not set it
	}
	if _, err := setPolicy(0, unix.SCHED_NORMAL); err != nil {
		return fmt.Errorf("schedpolicy: set the normal policy: %w", err)
	}
	defer setPolicy(0, unix.SCHED_BATCH) // the thread had it before, so it is not refused
	return cmd.Start()
}

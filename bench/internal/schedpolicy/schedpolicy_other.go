//go:build !linux

package schedpolicy

import (
	"errors"
	"os/exec"
)

// SetBatch does nothing: only Linux has SCHED_BATCH.
func SetBatch() error { return errors.ErrUnsupported }

// StartNormal starts a command.
func StartNormal(cmd *exec.Cmd) error { return cmd.Start() }

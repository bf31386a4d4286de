//go:build !unix

package server

import "os/exec"

// startInBackground starts a command. Only Unix lowers its priority.
func startInBackground(c *exec.Cmd) error { return c.Start() }

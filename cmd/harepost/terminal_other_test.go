//go:build !linux

package main

import (
	"os"
	"testing"
)

func openTerminal(t *testing.T, _ int) (master, slave *os.File) {
	t.Skip("the tests open pseudo-terminals on Linux only")
	return nil, nil
}

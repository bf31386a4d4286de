//go:build !linux

package e2e

import (
	"os"
	"testing"
)

func openTerminal(t *testing.T, _ int) (master, slave *os.File) {
	t.Skip("the tests open pseudo-terminals on Linux only")
	return nil, nil
}

package main

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// TestMain checks for leaked goroutines.
func TestMain(m *testing.M) {
	// A command that a test runs by mistake must not reach a developer's server.
	if err := os.Setenv("HAREPOST_URL", cmdtest.RefusingURL()); err != nil {
		panic(err)
	}
	cmdtest.Main(m)
}

// runHere runs the program in this process with the command line args.
func runHere(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	status = run(&terminal.Shell{Ctx: t.Context(), In: strings.NewReader(""), Out: &out, Err: &errs}, args)
	return status, out.String(), errs.String()
}

package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// TestMain checks for leaked goroutines. Tests that need a running server use [startServer]; other
// processes are run by [runProcess].
func TestMain(m *testing.M) {
	time.Local = time.UTC // before any goroutine reads it: golden output has times
	// A command that a test runs by mistake must not reach a developer's server.
	if err := os.Setenv("HAREPOST_URL", refusingURL()); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		// This goroutine checks only every ten seconds whether its server has stopped.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// runHere runs the program in this process with the command line args.
func runHere(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	status = run(&shell{ctx: t.Context(), in: strings.NewReader(""), out: &out, err: &errs}, args)
	return status, out.String(), errs.String()
}

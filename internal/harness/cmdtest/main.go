package cmdtest

import (
	"testing"
	"time"

	"go.uber.org/goleak"
)

// Main runs a package's tests in UTC and fails if they leak goroutines.
func Main(m *testing.M) {
	time.Local = time.UTC // before any goroutine reads it: golden output has times
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		// This goroutine checks only every ten seconds whether its server has stopped.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

package cmdtest

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"go.uber.org/goleak"
)

// Main runs a package's tests in UTC and fails if they leak goroutines.
func Main(m *testing.M) {
	time.Local = time.UTC // before any goroutine reads it: golden output has times
	CheckLeaks(m)
}

// CheckLeaks runs the tests and exits. It fails if they leak goroutines.
func CheckLeaks(m goleak.TestingM) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		// The benchmark's client sleeps for two seconds before it notices that it has no connections.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*HostClient).connsCleaner"),
		// This goroutine checks only every ten seconds whether its server has stopped.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"))
}

// MainLong is Main for the packages in test/e2e. With -short it runs no test.
func MainLong(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipped with -short: make test-e2e runs this package")
		return
	}
	Main(m)
}

package client_test

import (
	"fmt"
	"os"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/harepost/harepost/test/live"
)

// running stops the examples' server after the tests and before the goroutine leak check.
type running struct{ *testing.M }

func (r running) Run() int {
	status := r.M.Run()
	if started != nil {
		if err := started.Close(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return status
}

func TestMain(m *testing.M) {
	goleak.VerifyTestMain(running{m},
		// fasthttp formats the Date header once a second, for the whole process.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		// The cleaner of fasthttp's workers notices the end of Serve when it wakes, within 10 s.
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
	)
}

var started *live.Server

// theServer returns the server shared by examples and tests. It starts on first use.
var theServer = sync.OnceValue(func() *live.Server {
	s, err := live.Start()
	if err != nil {
		panic(err)
	}
	started = s
	return s
})

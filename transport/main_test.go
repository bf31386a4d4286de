package transport

import (
	"flag"
	"os"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	flag.Parse()
	// Skip the leak check in the namespace child, and in benchmarks, which leave fasthttp
	// goroutines that cannot be stopped.
	if os.Getenv(insideVariable) != "" || flag.Lookup("test.bench").Value.String() != "" {
		os.Exit(m.Run())
	}
	goleak.VerifyTestMain(m)
}

// insideVariable is set in the copy of the test program that runs in a
// network namespace of its own.
const insideVariable = "HAREPOST_TRANSPORT_NAMESPACE"

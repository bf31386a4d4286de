package script_test

import (
	"os"
	"testing"

	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/script/worker"
)

// TestMain lets this binary serve as a pool's program.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == script.WorkerCommand {
		os.Exit(worker.Main(os.Args[2:]))
	}
	m.Run()
}

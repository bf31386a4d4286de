package commands

import (
	"os"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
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

// run runs a command of this package and returns the exit status.
func run(sh *terminal.Shell, args []string) int {
	return cmdline.Run(sh, new(struct {
		Backup     BackupCmd     `cmd:""`
		Find       FindCmd       `cmd:""`
		Deliveries DeliveriesCmd `cmd:""`
		Send       SendCmd       `cmd:""`
		Top        TopCmd        `cmd:""`
	}), args)
}

// runHere is run without input. It also returns the output.
func runHere(t *testing.T, args ...string) (status int, stdout, stderr string) {
	var out, errs strings.Builder
	status = run(&terminal.Shell{Ctx: t.Context(), In: strings.NewReader(""), Out: &out, Err: &errs}, args)
	return status, out.String(), errs.String()
}

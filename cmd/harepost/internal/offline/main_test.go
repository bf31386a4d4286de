package offline

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/cmdline"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

func TestMain(m *testing.M) { cmdtest.Main(m) }

// run runs a command of this package and returns the exit status.
func run(sh *terminal.Shell, args []string) int {
	return cmdline.Run(sh, new(struct {
		EncryptionKey EncryptionKeyCmd `cmd:""`
		Cluster       struct {
			Certs   ClusterCertsCmd   `cmd:""`
			Detach  ClusterDetachCmd  `cmd:""`
			Recover ClusterRecoverCmd `cmd:""`
		} `cmd:""`
	}), args)
}

// runHere is run without input. It also returns the output.
func runHere(t *testing.T, args ...string) (status int, stdout, stderr string) {
	var out, errs strings.Builder
	status = run(&terminal.Shell{Ctx: t.Context(), In: strings.NewReader(""), Out: &out, Err: &errs}, args)
	return status, out.String(), errs.String()
}

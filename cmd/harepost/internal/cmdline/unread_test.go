package cmdline

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

type limited struct{ Limit int }

func (*limited) Run() error { return nil }

func TestVariableOfAnotherCommandIsNoMistake(t *testing.T) {
	type program struct {
		Get limited `cmd:""`
		Set limited `cmd:""`
	}
	environ := []string{"HAREPOST_SET_LIMIT=1", "HAREPOST_GET_LIMT=1", "HAREPOST_OTHER=1", "HAREPOST_GET_LIMIT_2=1"}
	var errs strings.Builder
	Run(&terminal.Shell{Ctx: t.Context(), Out: &errs, Err: &errs, Environ: environ}, new(program), []string{"get"}, kong.IgnoreFields(`^program\.Set$`))
	if want := "harepost: no command reads the variable HAREPOST_GET_LIMT: remove or rename it; did you mean \"HAREPOST_GET_LIMIT\"?\nRun"; !strings.HasPrefix(errs.String(), want) {
		t.Errorf("got %q, want %q", errs.String(), want)
	}
}

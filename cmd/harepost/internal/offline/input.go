package offline

import (
	"fmt"
	"io"
	"os"

	"github.com/harepost/harepost/cmd/harepost/internal/backups"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// An input is an open backup.
type input struct {
	io.ReadCloser
	name     string
	previous string // the backup before it in its target, or empty
}

// openInput opens a file, or the backup that a directory or a bucket's URL leads to.
func openInput(sh *terminal.Shell, text string) (*input, error) {
	if info, err := os.Stat(text); !backups.IsURL(text) && (err != nil || !info.IsDir()) {
		f, err := os.Open(text)
		return &input{ReadCloser: f, name: text}, err
	}
	found, err := backups.Find(sh.Ctx, text)
	if err != nil {
		return nil, err
	}
	if found.Location != text {
		fmt.Fprintf(sh.Err, "Reading %s\n", terminal.Printable(found.Location))
	}
	if found.Unchecked != "" {
		fmt.Fprintf(sh.Err, "There is a newer backup that its server has not read back. To use it, name it: %s\n", terminal.Word(found.Unchecked))
	}
	r, err := found.Open(sh.Ctx)
	return &input{r, found.Location, found.Previous}, err
}

// suggestPrevious prints the backup to try instead of a damaged one. An older backup lacks data, so
// only the operator may choose it.
func (in *input) suggestPrevious(sh *terminal.Shell) {
	if in.previous != "" {
		fmt.Fprintf(sh.Err, "The backup before it is %s\n", terminal.Word(in.previous))
	}
}

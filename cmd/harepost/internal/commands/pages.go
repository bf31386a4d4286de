package commands

import (
	"errors"
	"iter"

	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// printPages prints each page of a list as it arrives: as rows that add appends to t, or as JSON.
func printPages[T any](sh *terminal.Shell, api *remote.Session, t *terminal.Table,
	add func(*terminal.Table, terminal.Painter, []T), pages iter.Seq2[[]T, error],
) error {
	p, first := terminal.PainterFor(sh.Out), true
	for page, err := range pages {
		switch {
		case err != nil:
			return api.Explain(err)
		case api.JSON:
			if err := printRows(sh, api); err != nil {
				return err
			}
		case first || len(page) > 0:
			add(t, p, page)
			t.Write(sh.Out, p, "")
			t, first = t.Next(), false
		}
	}
	return nil
}

// printRows prints the last response's elements as JSON, one per line.
func printRows(sh *terminal.Shell, api *remote.Session) error {
	rows, err := api.Rows()
	for _, row := range rows {
		err = errors.Join(err, terminal.PrintJSONLine(sh.Out, row))
	}
	return err
}

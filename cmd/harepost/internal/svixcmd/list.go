package svixcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"net/url"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// listFlags holds the flags of commands that print a list.
type listFlags struct {
	Limit  int    `name:"limit" default:"25" help:"Number of items to show, 1 to 250."`
	Cursor string `name:"cursor" placeholder:"CURSOR" help:"Continue from the cursor printed with the previous page."`
	All    bool   `name:"all" help:"List all pages. With --json, one item per line."`
}

// Validate rejects a page size that the server would refuse.
func (l listFlags) Validate() error {
	if l.Limit < 1 || l.Limit > svixapi.MaxPage {
		return fmt.Errorf("--limit must be from 1 to %d, not %d; --all lists every page", svixapi.MaxPage, l.Limit)
	}
	return nil
}

// A listing describes a list of the API and its table.
type listing[T any] struct {
	path     string
	filter   url.Values
	columns  []string
	optional []string // see terminal.Table
	cells    func(terminal.Painter, T) []terminal.Cell

	each  func(*terminal.Shell, T) // if not nil, prints an item in place of its row
	first func(*terminal.Shell, T) // if not nil, prints more of the first item below a single page
}

type rawPage = svixapi.Page[json.RawMessage]

// print prints one page or, with --all, each page as it arrives.
func (l listing[T]) print(sh *terminal.Shell, f apiFlags, flags listFlags) error {
	api, err := f.dial()
	if err != nil {
		return err
	}
	defer api.HTTP.CloseIdleConnections()
	query := url.Values{}
	maps.Copy(query, l.filter)
	if flags.Cursor != "" {
		query.Set("iterator", flags.Cursor)
	}
	table := terminal.NewTable(l.columns...)
	table.Optional = l.optional
	if flags.All {
		return l.printAll(sh, f, table, svixapi.Pages[json.RawMessage](sh.Ctx, api, l.path, query, 0))
	}
	merged, err := mergePages(svixapi.Pages[json.RawMessage](sh.Ctx, api, l.path, query, flags.Limit))
	if err != nil {
		return f.Explain(err)
	}
	if f.JSON {
		return terminal.PrintJSON(sh.Out, merged)
	}
	if err := l.printTable(sh, table, merged.Data); err != nil {
		return err
	}
	if l.first != nil && len(merged.Data) > 0 {
		var item T
		_ = json.Unmarshal(merged.Data[0], &item) // the table has checked it
		l.first(sh, item)
	}
	if !merged.Done {
		fmt.Fprintf(sh.Err, "More results: repeat the command with --all or --cursor %s\n", terminal.Printable(*merged.Iterator))
	}
	return nil
}

// mergePages joins short pages into one.
func mergePages(pages iter.Seq2[rawPage, error]) (rawPage, error) {
	merged := rawPage{Data: []json.RawMessage{}}
	for page, err := range pages {
		if err != nil {
			return merged, err
		}
		merged.Data, merged.Done = append(merged.Data, page.Data...), page.Done
		merged.Iterator = cmp.Or(page.Iterator, merged.Iterator)
		merged.PrevIterator = cmp.Or(merged.PrevIterator, page.PrevIterator)
	}
	return merged, nil
}

// printAll prints every page, keeping only one in memory.
func (l listing[T]) printAll(sh *terminal.Shell, f apiFlags, table *terminal.Table, pages iter.Seq2[rawPage, error]) error {
	for page, err := range pages {
		switch {
		case err != nil:
			return f.Explain(err)
		case f.JSON:
			for _, row := range page.Data {
				if err := terminal.PrintJSONLine(sh.Out, row); err != nil {
					return err
				}
			}
		case len(page.Data) > 0 || page.Done:
			if err := l.printTable(sh, table, page.Data); err != nil {
				return err
			}
			table = table.Next()
		}
	}
	return nil
}

func (l listing[T]) printTable(sh *terminal.Shell, table *terminal.Table, rows []json.RawMessage) error {
	p := terminal.PainterFor(sh.Out)
	for _, row := range rows {
		var item T
		if err := json.Unmarshal(row, &item); err != nil {
			return fmt.Errorf("decode an item of %s: %w", l.path, err)
		}
		if l.each != nil {
			l.each(sh, item)
		} else {
			table.Add(l.cells(p, item)...)
		}
	}
	if l.each == nil {
		table.Write(sh.Out, p, "")
	}
	return nil
}

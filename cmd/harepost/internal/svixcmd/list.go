package svixcmd

import (
	"cmp"
	"encoding/json"
	"errors"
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

	isScan bool                                  // the filter makes each page a bounded scan
	edit   func(json.RawMessage) json.RawMessage // if not nil, changes each item as it arrives
}

// maxScanned is the number of messages after which a search without --all reports what it has.
const maxScanned = 100_000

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
		return l.printAll(sh, f, table, l.pages(sh, f, api, query, 0))
	}
	merged, err := mergePages(l.pages(sh, f, api, query, flags.Limit))
	if err != nil {
		return err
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
	printScanned(sh, merged.Scanned)
	if !merged.Done {
		more := "More results"
		if len(merged.Data) < flags.Limit {
			more = "To search further"
		}
		fmt.Fprintf(sh.Err, "%s: repeat the command with --all or --cursor %s\n", more, terminal.Printable(*merged.Iterator))
	}
	return nil
}

var errNoScan = errors.New("the server cannot select messages by status or payload: upgrade it to 0.3.0")

// pages is svixapi.Pages with explained errors. The Scanned of a page includes the earlier ones.
func (l listing[T]) pages(sh *terminal.Shell, f apiFlags, api *svixapi.Client, query url.Values, limit int) iter.Seq2[rawPage, error] {
	return func(yield func(rawPage, error) bool) {
		var scanned int64
		for page, err := range svixapi.Pages[json.RawMessage](sh.Ctx, api, l.path, query, limit) {
			if err != nil {
				err = f.Explain(err)
			} else if page.Scanned != nil {
				scanned += page.Scanned.Messages
				page.Scanned.Messages = scanned
			} else if l.isScan {
				err = errNoScan
			}
			for i := 0; l.edit != nil && i < len(page.Data); i++ {
				page.Data[i] = l.edit(page.Data[i])
			}
			if !yield(page, err) || limit > 0 && scanned >= maxScanned {
				return
			}
		}
	}
}

// printScanned reports how far a search has looked. s is nil for other lists.
func printScanned(sh *terminal.Shell, s *svixapi.Scanned) {
	if s != nil {
		fmt.Fprintf(sh.Err, "Searched back to %s, and examined %s.\n", terminal.TimeText(&s.Until), terminal.Plural(s.Messages, "message", "messages"))
	}
}

// mergePages joins short pages into one.
func mergePages(pages iter.Seq2[rawPage, error]) (rawPage, error) {
	merged := rawPage{Data: []json.RawMessage{}}
	for page, err := range pages {
		if err != nil {
			return merged, err
		}
		merged.Data, merged.Done, merged.Scanned = append(merged.Data, page.Data...), page.Done, page.Scanned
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
			return err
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
			if table = table.Next(); page.Done {
				printScanned(sh, page.Scanned)
			}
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

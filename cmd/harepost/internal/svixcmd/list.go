package svixcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"net/url"

	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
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

// A listing is a list of /api/v1, whose pages may be short.
type listing[T any] struct {
	view   view.View[T]
	route  remote.Route
	filter url.Values

	first func(*terminal.Shell, T)              // if not nil, prints more of the first item below a single page
	edit  func(json.RawMessage) json.RawMessage // if not nil, changes each item as it arrives
}

// maxScanned is the number of messages after which a search without --all reports what it has.
const maxScanned = 100_000

type rawPage = svixapi.Page[json.RawMessage]

// print prints one page or, with --all, each page as it arrives.
func (l listing[T]) print(sh *terminal.Shell, api *remote.Session, flags listFlags) error {
	query := url.Values{}
	maps.Copy(query, l.filter)
	if flags.Cursor != "" {
		query.Set("iterator", flags.Cursor)
	}
	if flags.All {
		return l.printAll(sh, api, query)
	}
	merged, err := mergePages(l.pages(sh, api, query, flags.Limit))
	if err != nil {
		return err
	}
	if api.JSON {
		return terminal.PrintJSON(sh.Out, merged)
	}
	items, err := view.Decode[T](merged.Data)
	if err != nil {
		return err
	}
	l.view.PrintTable(sh, items)
	if l.first != nil && len(items) > 0 {
		l.first(sh, items[0])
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

// pages is svixapi.Pages with explained errors. The Scanned of a page includes the earlier ones.
func (l listing[T]) pages(sh *terminal.Shell, api *remote.Session, query url.Values, limit int) iter.Seq2[rawPage, error] {
	return func(yield func(rawPage, error) bool) {
		var scanned int64
		for page, err := range svixapi.Pages[json.RawMessage](sh.Ctx, api, l.route.Path, query, limit) {
			if err != nil {
				err = api.Explain(err)
			} else if page.Scanned != nil {
				scanned += page.Scanned.Messages
				page.Scanned.Messages = scanned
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
		fmt.Fprintf(sh.Err, "Searched back to %s, and examined %s.\n", terminal.TimeText(&s.Until), phrase.Plural(s.Messages, "message", "messages"))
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
func (l listing[T]) printAll(sh *terminal.Shell, api *remote.Session, query url.Values) error {
	var scanned *svixapi.Scanned
	err := l.view.Stream(sh, api, func(yield func([]json.RawMessage, error) bool) {
		for page, err := range l.pages(sh, api, query, 0) {
			if err == nil && len(page.Data) == 0 && !page.Done {
				continue // the table's head needs a row for its widths
			}
			scanned = page.Scanned
			if !yield(page.Data, err) {
				return
			}
		}
	})
	if err == nil && !api.JSON {
		printScanned(sh, scanned)
	}
	return err
}

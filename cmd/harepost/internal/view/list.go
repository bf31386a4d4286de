package view

import (
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/apicall"
)

// A Page is a response of /v1 that lists objects.
type Page[T any] struct {
	Data       []T      `json:"data"`
	NextCursor *string  `json:"next_cursor"` // nil: this is the last
	Warnings   []string `json:"warnings"`
}

// List prints a list of /v1 that has no pages.
func (v View[T]) List(sh *terminal.Shell, api *remote.Session, route remote.Route) error {
	var page Page[T]
	if err := api.Call(sh.Ctx, http.MethodGet, route, nil, &page); err != nil {
		return err
	}
	Warn(sh, page.Warnings...)
	return v.PrintList(sh, api, page.Data)
}

// PrintList prints items, which must come from the session's last response.
func (v View[T]) PrintList(sh *terminal.Shell, api *remote.Session, items []T) error {
	if api.JSON {
		return terminal.PrintJSON(sh.Out, api.Raw())
	}
	v.PrintTable(sh, items)
	return nil
}

// ListAll prints all pages of a list of /v1, with --json one item per line.
func (v View[T]) ListAll(sh *terminal.Shell, api *remote.Session, route remote.Route) error {
	return v.ListPages(sh, api, "", func(cursor string) error {
		query := url.Values{"limit": {strconv.Itoa(client.MaxPage)}}
		if cursor != "" {
			query.Set("cursor", cursor)
		}
		return api.Call(sh.Ctx, http.MethodGet, route.Query(query), nil, new(Page[T]))
	})
}

// ListPages is ListAll for the pages from a cursor on, each of which fetch requests with the session.
// It prints the warnings of the first.
func (v View[T]) ListPages(sh *terminal.Shell, api *remote.Session, start string, fetch func(cursor string) error) error {
	return v.Stream(sh, api, apicall.Pages(start, func(cursor string) ([]json.RawMessage, *string, error) {
		if err := fetch(cursor); err != nil {
			return nil, nil, err
		}
		var page Page[json.RawMessage]
		err := json.Unmarshal(api.Raw(), &page)
		if cursor == start {
			Warn(sh, page.Warnings...)
		}
		return page.Data, page.NextCursor, err
	}))
}

// Stream prints the items of each page as it arrives, with --json one per line.
func (v View[T]) Stream(sh *terminal.Shell, api *remote.Session, pages iter.Seq2[[]json.RawMessage, error]) error {
	printer := v.Printer(sh)
	for rows, err := range pages {
		if err != nil {
			return err
		}
		if api.JSON {
			for _, row := range rows {
				if err := terminal.PrintJSONLine(sh.Out, row); err != nil {
					return err
				}
			}
			continue
		}
		items, err := Decode[T](rows)
		if err != nil {
			return err
		}
		printer.Print(items)
	}
	return nil
}

// Decode decodes the items of a page.
func Decode[T any](rows []json.RawMessage) ([]T, error) {
	items := make([]T, len(rows))
	for i, row := range rows {
		if err := json.Unmarshal(row, &items[i]); err != nil {
			return nil, fmt.Errorf("decode an item of the list: %w", err)
		}
	}
	return items, nil
}

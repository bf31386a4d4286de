package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/harepost/harepost/client"
)

// filterFlags select the deliveries that match all given flags. The embedding struct sets
// ${statuses} for the help text.
type filterFlags struct {
	Status         selector `name:"status" placeholder:"STATUS" complete:"statuses" help:"Only this status: ${statuses}."`
	Target         selector `name:"target" placeholder:"PREFIX" help:"Only target URLs with this prefix."`
	Host           selector `name:"host" placeholder:"HOST" help:"Only this host."`
	Label          selector `name:"label" placeholder:"LABEL" help:"Only deliveries with this label."`
	IdempotencyKey selector `name:"idempotency-key" placeholder:"KEY" help:"Only deliveries with this idempotency key."`
	OrderingKey    selector `name:"ordering-key" placeholder:"KEY" help:"Only deliveries with this ordering key."`
	Since          moment   `name:"since" placeholder:"TIME" help:"Only deliveries accepted at or after this time: 2026-06-10T14:30:00Z, 2026-06-10, or 90m for 90 minutes ago."`
	Until          moment   `name:"until" placeholder:"TIME" help:"Only deliveries accepted before this time. Same format as --since."`
}

// A selector is the value of a filter flag. It must not be empty, or an unset variable in a script
// would select everything.
type selector string

// UnmarshalText parses the flag's value.
func (s *selector) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return errors.New("must not be empty: leave the flag out to select everything")
	}
	*s = selector(text)
	return nil
}

func (f filterFlags) filter(now time.Time) client.Filter {
	return client.Filter{
		Status: string(f.Status), Target: string(f.Target), Host: string(f.Host), Label: string(f.Label), IdempotencyKey: string(f.IdempotencyKey), OrderingKey: string(f.OrderingKey),
		Since: f.Since.ago(now), Until: f.Until.ago(now),
	}
}

// listFlags holds the flags of commands that list deliveries.
type listFlags struct {
	filterFlags `embed:""`
	Limit       int    `name:"limit" default:"25" help:"Number of deliveries to show, 1 to 100."`
	Cursor      string `name:"cursor" placeholder:"CURSOR" help:"Continue from the cursor printed with the previous page."`
	All         bool   `name:"all" help:"List all pages. With --json, one delivery per line."`
}

// Validate rejects a page size that the server would silently clamp.
func (l listFlags) Validate() error {
	if l.Limit < 1 || l.Limit > client.MaxPage {
		return fmt.Errorf("--limit must be from 1 to %d, not %d; --all lists every page", client.MaxPage, l.Limit)
	}
	return nil
}

// A pager fetches one page.
type pager func(context.Context, client.Filter) (client.Page, error)

// list prints one page or, with --all, each page as it arrives.
func (l listFlags) list(sh *shell, c connectionFlags, api *session, fetch pager) error {
	f := l.filter(time.Now())
	f.Limit, f.Cursor = l.Limit, l.Cursor
	if l.All {
		return l.listAll(sh, c, api, f, fetch)
	}
	page, err := l.fetchFull(sh.ctx, api, f, fetch)
	if err != nil && page.NextCursor == nil { // nothing was read
		return c.explain(err)
	}
	printWarnings(sh, page.Warnings)
	switch {
	case c.JSON && err != nil:
		return c.explain(err)
	case c.JSON:
		return printJSON(sh.out, api.raw())
	}
	printPage(sh.out, painterFor(sh.out), "", page.Data)
	if page.NextCursor != nil {
		fmt.Fprintf(sh.err, "More results: repeat the command with --all or --cursor %s\n", *page.NextCursor)
	}
	if err != nil {
		return c.explain(err)
	}
	return nil
}

// fetchFull fetches until it has a full page or the list ends, and stores the merged response in
// the session. The server returns a short page after skipping many deliveries that do not match. On
// an error, such as an interrupted long search, it also returns the deliveries found so far.
func (l listFlags) fetchFull(ctx context.Context, api *session, f client.Filter, fetch pager) (client.Page, error) {
	full, err := fetch(ctx, f)
	if err != nil || full.NextCursor == nil || len(full.Data) >= f.Limit {
		return full, err
	}
	rows, err := api.rows()
	for err == nil && full.NextCursor != nil && len(full.Data) < l.Limit {
		f.Limit, f.Cursor = l.Limit-len(full.Data), *full.NextCursor
		var next client.Page
		if next, err = fetch(ctx, f); err != nil {
			return full, err
		}
		full.Data, full.NextCursor = append(full.Data, next.Data...), next.NextCursor
		var more []json.RawMessage
		more, err = api.rows()
		rows = append(rows, more...)
	}
	if err != nil {
		return full, err
	}
	return full, api.replaceRows(rows)
}

// listAll prints every page, keeping only one in memory. An empty page need not be the last.
func (l listFlags) listAll(sh *shell, c connectionFlags, api *session, f client.Filter, fetch pager) error {
	f.Limit = client.MaxPage
	p := painterFor(sh.out)
	t := newSummaryTable()
	for first := true; ; first = false {
		page, err := fetch(sh.ctx, f)
		if err != nil {
			return c.explain(err)
		}
		if first {
			printWarnings(sh, page.Warnings)
		}
		if c.JSON {
			if err := printRows(sh, api); err != nil {
				return err
			}
		} else if first || len(page.Data) > 0 {
			addSummaries(t, p, page.Data)
			t.write(sh.out, p, "")
			t = t.next()
		}
		if page.NextCursor == nil {
			return nil
		}
		f.Cursor = *page.NextCursor
	}
}

// printWarnings prints warnings to standard error.
func printWarnings(sh *shell, warnings []string) {
	for _, w := range warnings {
		fmt.Fprintf(sh.err, "warning: %s\n", printable(w))
	}
}

// printRows prints the last response's elements as JSON, one per line.
func printRows(sh *shell, api *session) error {
	rows, err := api.rows()
	for _, row := range rows {
		err = errors.Join(err, printJSONLine(sh.out, row))
	}
	return err
}

func newSummaryTable() *table {
	t := newTable("QUEUE_ID", "STATUS", "LAST", "ATTEMPTS", "UPDATED", "TARGET")
	t.optional = []string{"UPDATED", "ATTEMPTS", "LAST"}
	return t
}

func addSummaries(t *table, p painter, deliveries []client.Summary) {
	for _, d := range deliveries {
		t.add(plain(d.QueueID), painted(d.Status, p.status), plain(statusText(d.LastStatus)), plain(strconv.Itoa(d.Attempts)),
			plain(timeText(&d.UpdatedAt)), plain(d.Method+" "+printable(d.Target)))
	}
}

// printPage prints deliveries as a table.
func printPage(w io.Writer, p painter, indent string, deliveries []client.Summary) {
	t := newSummaryTable()
	addSummaries(t, p, deliveries)
	t.write(w, p, indent)
}

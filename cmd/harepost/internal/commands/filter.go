package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/apicall"
)

// filterFlags select the deliveries that match all given flags. The embedding struct sets
// ${statuses} for the help text.
type filterFlags struct {
	Status         flagvalue.Selector `name:"status" placeholder:"STATUS" complete:"statuses" help:"Only this status: ${statuses}."`
	Target         flagvalue.Selector `name:"target" placeholder:"PREFIX" help:"Only target URLs with this prefix."`
	TargetContains flagvalue.Selector `name:"target-contains" placeholder:"TEXT" help:"Only target URLs that contain this text."`
	Host           flagvalue.Selector `name:"host" placeholder:"HOST" help:"Only this host."`
	Destination    flagvalue.Selector `name:"destination" names:"destination" placeholder:"NAME" help:"Only this destination: https://host:port or flow:KEY."`
	Cause          flagvalue.Selector `name:"cause" placeholder:"CODE" help:"Only deliveries whose last attempt failed with this error code, such as timeout."`
	ResponseStatus flagvalue.Selector `name:"response-status" placeholder:"STATUS" help:"Only deliveries whose last attempt got this response: 503, 5xx or none."`
	Label          flagvalue.Selector `name:"label" placeholder:"LABEL" help:"Only deliveries with this label."`
	IdempotencyKey flagvalue.Selector `name:"idempotency-key" placeholder:"KEY" help:"Only deliveries with this idempotency key."`
	OrderingKey    flagvalue.Selector `name:"ordering-key" placeholder:"KEY" help:"Only deliveries with this ordering key."`
	Since          flagvalue.Moment   `name:"since" placeholder:"TIME" help:"Only deliveries accepted at or after this time: 2026-06-10T14:30:00Z, 2026-06-10, or 90m for 90 minutes ago."`
	Until          flagvalue.Moment   `name:"until" placeholder:"TIME" help:"Only deliveries accepted before this time. Same format as --since."`
}

func (f filterFlags) filter(now time.Time) client.Filter {
	return client.Filter{
		Status: string(f.Status), Target: string(f.Target), Host: string(f.Host), Label: string(f.Label), IdempotencyKey: string(f.IdempotencyKey), OrderingKey: string(f.OrderingKey),
		TargetContains: string(f.TargetContains), Destination: string(f.Destination), Cause: string(f.Cause), ResponseStatus: string(f.ResponseStatus),
		Since: f.Since.Ago(now), Until: f.Until.Ago(now),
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
func (l listFlags) list(sh *terminal.Shell, api *remote.Session, fetch pager) error {
	f := l.filter(time.Now())
	f.Limit, f.Cursor = l.Limit, l.Cursor
	if l.All {
		return l.listAll(sh, api, f, fetch)
	}
	page, err := l.fetchFull(sh.Ctx, api, f, fetch)
	if err != nil && page.NextCursor == nil { // nothing was read
		return api.Explain(err)
	}
	printWarnings(sh, page.Warnings)
	switch {
	case api.JSON && err != nil:
		return api.Explain(err)
	case api.JSON:
		return terminal.PrintJSON(sh.Out, api.Raw())
	}
	PrintDeliveries(sh.Out, terminal.PainterFor(sh.Out), "", page.Data)
	if page.NextCursor != nil {
		fmt.Fprintf(sh.Err, "More results: repeat the command with --all or --cursor %s\n", *page.NextCursor)
	}
	if err != nil {
		return api.Explain(err)
	}
	return nil
}

// fetchFull fetches until it has a full page or the list ends, and stores the merged response in
// the session. The server returns a short page after skipping many deliveries that do not match. On
// an error, such as an interrupted long search, it also returns the deliveries found so far.
func (l listFlags) fetchFull(ctx context.Context, api *remote.Session, f client.Filter, fetch pager) (client.Page, error) {
	var full client.Page
	var rows []json.RawMessage
	fetched := 0
	for page, err := range apicall.Pages(f.Cursor, func(cursor string) (client.Page, *string, error) {
		f.Limit, f.Cursor = l.Limit-len(full.Data), cursor
		page, err := fetch(ctx, f)
		return page, page.NextCursor, err
	}) {
		if err != nil {
			return full, err
		}
		if fetched++; fetched == 1 {
			full.Warnings = page.Warnings
		}
		full.Data, full.NextCursor = append(full.Data, page.Data...), page.NextCursor
		more, err := api.Rows()
		if err != nil {
			return full, err
		}
		if rows = append(rows, more...); len(full.Data) >= l.Limit {
			break
		}
	}
	if fetched == 1 {
		return full, nil
	}
	return full, api.ReplaceRows(rows)
}

// listAll prints every page, and the warnings of the first.
func (l listFlags) listAll(sh *terminal.Shell, api *remote.Session, f client.Filter, fetch pager) error {
	f.Limit = client.MaxPage
	var warn sync.Once
	return printPages(sh, api, newSummaryTable(), addSummaries, apicall.Pages(f.Cursor, func(cursor string) ([]client.Summary, *string, error) {
		f.Cursor = cursor
		page, err := fetch(sh.Ctx, f)
		warn.Do(func() { printWarnings(sh, page.Warnings) })
		return page.Data, page.NextCursor, err
	}))
}

// printWarnings prints warnings to standard error.
func printWarnings(sh *terminal.Shell, warnings []string) {
	for _, w := range warnings {
		fmt.Fprintf(sh.Err, "warning: %s\n", terminal.Printable(w))
	}
}

func newSummaryTable() *terminal.Table {
	t := terminal.NewTable("QUEUE_ID", "STATUS", "LAST", "ATTEMPTS", "UPDATED", "TARGET")
	t.Optional = []string{"UPDATED", "ATTEMPTS", "LAST"}
	return t
}

func addSummaries(t *terminal.Table, p terminal.Painter, deliveries []client.Summary) {
	for _, d := range deliveries {
		t.Add(terminal.Plain(d.QueueID), terminal.Painted(d.Status, p.Status), terminal.Plain(terminal.StatusText(d.LastStatus)), terminal.Plain(strconv.Itoa(d.Attempts)),
			terminal.Plain(terminal.TimeText(&d.UpdatedAt)), terminal.Plain(d.Method+" "+terminal.Printable(d.Target)))
	}
}

// PrintDeliveries prints deliveries as a table.
func PrintDeliveries(w io.Writer, p terminal.Painter, indent string, deliveries []client.Summary) {
	t := newSummaryTable()
	addSummaries(t, p, deliveries)
	t.Write(w, p, indent)
}

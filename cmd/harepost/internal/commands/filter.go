package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/phrase"
)

// filterFlags select the deliveries that match all given flags. The embedding struct sets
// ${statuses} for the help text.
type filterFlags struct {
	Status         flagvalue.Selector `name:"status" placeholder:"STATUS" complete:"statuses" help:"Only this status: ${statuses}."`
	App            flagvalue.Selector `name:"app" names:"application" placeholder:"APP" help:"Only deliveries of the application with this id, uid or name."`
	Endpoint       flagvalue.Selector `name:"endpoint" names:"endpoint" placeholder:"ENDPOINT" help:"Only deliveries to the endpoint with this id, or with --app this uid or URL."`
	EventType      flagvalue.Selector `name:"event-type" placeholder:"TYPE" help:"Only deliveries of messages with this event type."`
	Target         flagvalue.Selector `name:"target" placeholder:"PREFIX" help:"Only target URLs with this prefix."`
	TargetContains flagvalue.Selector `name:"target-contains" placeholder:"TEXT" help:"Only target URLs that contain this text."`
	Payload        flagvalue.Selector `name:"payload" placeholder:"TEXT" help:"Only deliveries whose body contains this text, whatever its case. With a JSON member, a number at its end must be whole. Needs payload access."`
	Host           flagvalue.Selector `name:"host" placeholder:"HOST" help:"Only this host."`
	Destination    flagvalue.Selector `name:"destination" names:"destination" placeholder:"NAME" help:"Only this destination: https://host:port or flow:KEY."`
	Cause          flagvalue.Selector `name:"cause" placeholder:"CODE" help:"Only deliveries whose last attempt failed with this error code, such as timeout."`
	ResponseStatus flagvalue.Selector `name:"response-status" placeholder:"STATUS" help:"Only deliveries whose last attempt got this response: 503, 5xx or none."`
	Label          flagvalue.Selector `name:"label" placeholder:"LABEL" help:"Only deliveries with this label."`
	IdempotencyKey flagvalue.Selector `name:"idempotency-key" placeholder:"KEY" help:"Only deliveries with this idempotency key."`
	OrderingKey    flagvalue.Selector `name:"ordering-key" placeholder:"KEY" help:"Only deliveries with this ordering key."`
	Queue          flagvalue.Selector `name:"queue" placeholder:"NAME" help:"Only deliveries in this queue."`
	ScheduleID     flagvalue.Selector `name:"schedule-id" names:"schedule" placeholder:"ID" help:"Only runs of this schedule."`
	CallbackOf     flagvalue.Selector `name:"callback-of" names:"delivery" placeholder:"ID" help:"Only callbacks of this delivery."`
	KeyID          flagvalue.Selector `name:"key-id" names:"key" placeholder:"KEY" help:"Only deliveries that this API key made: its name, or its id, which also works after its revocation."`
	Since          flagvalue.Moment   `name:"since" placeholder:"TIME" help:"Only deliveries accepted at or after this time: 2026-06-10T14:30:00Z, 2026-06-10, or 90m for 90 minutes ago."`
	Until          flagvalue.Moment   `name:"until" placeholder:"TIME" help:"Only deliveries accepted before this time. Same format as --since."`
	UpdatedSince   flagvalue.Moment   `name:"updated-since" placeholder:"TIME" help:"Only deliveries that changed at or after this time."`
	FailedSince    flagvalue.Moment   `name:"failed-since" placeholder:"TIME" help:"Only deliveries with an attempt that failed at or after this time."`
}

func (f filterFlags) filter(now time.Time) client.Filter {
	return client.Filter{
		Status: string(f.Status), Target: string(f.Target), Host: string(f.Host), Label: string(f.Label), IdempotencyKey: string(f.IdempotencyKey), OrderingKey: string(f.OrderingKey),
		TargetContains: string(f.TargetContains), Payload: string(f.Payload), Destination: string(f.Destination), Cause: string(f.Cause), ResponseStatus: string(f.ResponseStatus),
		Since: f.Since.Ago(now), Until: f.Until.Ago(now), UpdatedSince: f.UpdatedSince.Ago(now), FailedSince: f.FailedSince.Ago(now),
		App: string(f.App), Endpoint: string(f.Endpoint), EventType: string(f.EventType),
		Queue: string(f.Queue), ScheduleID: string(f.ScheduleID), CallbackOf: string(f.CallbackOf), KeyID: string(f.KeyID),
	}
}

// asArguments returns the flags that are set, each after a space, for a command that the user can paste.
func (f filterFlags) asArguments(now time.Time) (text string) {
	for field, value := range reflect.ValueOf(f).Fields() {
		argument := value.String()
		if moment, ok := reflect.TypeAssert[flagvalue.Moment](value); ok {
			argument = moment.Ago(now).UTC().Format(time.RFC3339)
		}
		if !value.IsZero() {
			text += " --" + field.Tag.Get("name") + " " + phrase.Word(argument)
		}
	}
	return text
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
func (l listFlags) list(sh *terminal.Shell, api *remote.Session, allAccounts bool, fetch pager) error {
	f := l.filter(time.Now())
	f.Limit, f.Cursor = l.Limit, l.Cursor
	if allAccounts {
		f.AccountID = client.AllAccounts
	}
	if l.All {
		f.Limit = client.MaxPage
		return summaryView(allAccounts).ListPages(sh, api, l.Cursor, func(cursor string) error {
			f.Cursor = cursor
			_, err := fetch(sh.Ctx, f)
			return api.Explain(err)
		})
	}
	page, err := l.fetchFull(sh.Ctx, api, f, fetch)
	view.Warn(sh, page.Warnings...)
	if err != nil && (page.NextCursor == nil || api.JSON) { // nothing was read, or a script would miss the rest
		return api.Explain(err)
	}
	if err != nil && len(page.Data) == 0 { // an empty list would pass for the whole result
		fmt.Fprintf(sh.Err, "The search has not ended: repeat the command with --cursor %s\n", *page.NextCursor)
		return api.Explain(err)
	}
	if err := summaryView(allAccounts).PrintList(sh, api, page.Data); err != nil {
		return err
	}
	if page.NextCursor != nil && !api.JSON {
		fmt.Fprintf(sh.Err, "More results: repeat the command with --all or --cursor %s\n", *page.NextCursor)
	}
	return api.Explain(err)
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
		fetched++
		if fetched == 1 {
			full.Warnings = page.Warnings
		}
		full.Data, full.NextCursor = append(full.Data, page.Data...), page.NextCursor
		more, err := api.Rows()
		if err != nil {
			return full, err
		}
		rows = append(rows, more...)
		if len(full.Data) >= l.Limit {
			break
		}
	}
	if fetched == 1 {
		return full, nil
	}
	return full, api.ReplaceRows(rows)
}

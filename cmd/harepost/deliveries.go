package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/engine"
)

// deliveriesCmd implements "harepost deliveries".
type deliveriesCmd struct {
	Get    deliveriesGetCmd    `cmd:"" help:"Show a delivery with its attempts."`
	List   deliveriesListCmd   `cmd:"" help:"List deliveries, newest first."`
	Replay deliveriesReplayCmd `cmd:"" help:"Retry finished deliveries, each with a new budget of attempts."`
	Cancel deliveriesCancelCmd `cmd:"" help:"Cancel pending deliveries by id or by filter."`
}

// waitFlags holds the flags of commands that can wait for a delivery to finish.
type waitFlags struct {
	Wait        bool          `name:"wait" help:"Wait for the delivery to finish. Exit status: 0 if delivered, 6 if not, 7 on timeout."`
	WaitTimeout time.Duration `name:"wait-timeout" default:"1m" help:"Timeout for --wait."`
}

// Validate rejects --wait-timeout without --wait. It allows the environment variable, which may be
// set for other invocations.
func (w waitFlags) Validate(ctx *kong.Context) error {
	for _, p := range ctx.Path {
		if !w.Wait && p.Flag != nil && p.Flag.Name == "wait-timeout" {
			return errors.New("--wait-timeout requires --wait")
		}
	}
	return nil
}

type deliveriesGetCmd struct {
	accountFlags `embed:""`
	waitFlags    `embed:""`
	QueueID      string `arg:"" name:"queue_id" help:"Delivery id (hr_...)."`
	Payload      bool   `name:"payload" help:"Also show the headers and body, if they are still retained."`
}

// Run shows the delivery.
func (c *deliveriesGetCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	get := api.Delivery
	if c.Payload && !c.Wait {
		get = api.DeliveryWithPayload
	}
	d, err := get(sh.ctx, c.QueueID)
	if err != nil {
		return c.explainFor("delivery", c.QueueID, err)
	}
	if !c.Wait {
		return c.show(sh, api, d)
	}
	d, waitErr := c.await(sh.ctx, api.Client, d)
	if c.Payload && (waitErr == nil || errors.Is(waitErr, errStillPending)) {
		if d, err = api.DeliveryWithPayload(sh.ctx, c.QueueID); err != nil {
			return c.explainFor("delivery", c.QueueID, err)
		}
	}
	return c.report(c.connectionFlags, d, waitErr, func() error { return c.show(sh, api, d) })
}

// show prints the delivery and, with --payload, its payload.
func (c *deliveriesGetCmd) show(sh *shell, api *session, d client.Delivery) error {
	if err := printDelivery(sh, c.connectionFlags, api, d); err != nil || c.JSON || !c.Payload {
		return err
	}
	return printPayload(sh, d)
}

// printPayload prints the request's headers and body.
func printPayload(sh *shell, d client.Delivery) error {
	p := painterFor(sh.out)
	body, err := d.Payload()
	text := bodyText(p, "", body, len(body))
	switch {
	case errors.Is(err, client.ErrBodyDropped):
		text = p.dim("the body was dropped by retention")
	case err != nil:
		return err
	}
	fmt.Fprintln(sh.out)
	for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
		fmt.Fprintf(sh.out, "%s %s\n", p.dim(name+":"), printable(d.Headers[name]))
	}
	fmt.Fprintf(sh.out, "\n%s\n", text)
	return nil
}

// errStillPending means that the wait timed out before the delivery finished.
var errStillPending = errors.New("still pending")

// await waits for the delivery to finish, also across a server restart. It returns errStillPending
// after WaitTimeout.
func (w waitFlags) await(ctx context.Context, api *client.Client, d client.Delivery) (client.Delivery, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, w.WaitTimeout, errStillPending)
	defer cancel()
	d, err := api.WaitDelivery(ctx, d)
	if err != nil {
		return d, cmp.Or(context.Cause(ctx), err)
	}
	return d, nil
}

// report prints the result of a wait and converts it to an exit status.
func (w waitFlags) report(c connectionFlags, d client.Delivery, waitErr error, show func() error) error {
	pending := errors.Is(waitErr, errStillPending)
	if errors.Is(waitErr, context.Canceled) {
		return exitWith(exitFailed, fmt.Errorf("%w; the server continues to deliver: harepost deliveries get %s --wait", errInterrupted, d.QueueID))
	}
	if waitErr != nil && !pending {
		return c.explain(waitErr)
	}
	if err := show(); err != nil {
		return err
	}
	switch {
	case pending:
		return exitWith(exitStillPending, fmt.Errorf("%s is still %s after %s", d.QueueID, d.Status, w.WaitTimeout))
	case d.Status != engine.StatusDelivered.String():
		return exitWith(exitUndelivered, nil)
	}
	return nil
}

func printDelivery(sh *shell, c connectionFlags, api *session, d client.Delivery) error {
	if c.JSON {
		return printJSON(sh.out, api.raw())
	}
	p := painterFor(sh.out)
	fmt.Fprintf(sh.out, "%s  %s\n", p.bold(d.QueueID), p.status(d.Status))
	if d.Target == "" { // only the receipt is known
		return nil
	}
	fmt.Fprintf(sh.out, "%s %s\n", d.Method, printable(d.Target))
	now := time.Now()
	fmt.Fprintf(sh.out, "%s %s", p.dim("accepted"), momentText(&d.CreatedAt, now))
	if d.NextAttemptAt != nil {
		fmt.Fprintf(sh.out, "%s %s", p.dim(", next attempt"), momentText(d.NextAttemptAt, now))
	}
	if d.WaitingFor != "" {
		fmt.Fprintf(sh.out, "%s %s", p.dim(", waiting for"), printable(d.WaitingFor))
		if d.HeldBy != "" {
			fmt.Fprintf(sh.out, " (%s)", printable(d.HeldBy))
		}
	}
	fmt.Fprintln(sh.out)
	if len(d.Attempts) > 0 {
		fmt.Fprintln(sh.out)
		printAttempts(sh.out, p, "", d)
		printLastResponse(sh.out, p, d.Attempts[len(d.Attempts)-1])
	}
	return nil
}

// printLastResponse prints the retained headers and body of the last attempt's response.
func printLastResponse(w io.Writer, p painter, a client.Attempt) {
	body, err := a.Response()
	if err != nil {
		body = nil // --json has the bytes
	}
	if len(body) == 0 && a.ResponseHeaders == nil {
		return
	}
	fmt.Fprintf(w, "\n%s\n", p.dim(fmt.Sprintf("response to attempt %d", a.Attempt)))
	if a.ResponseHeaders != nil {
		for _, name := range slices.Sorted(maps.Keys(*a.ResponseHeaders)) {
			fmt.Fprintf(w, "  %s %s\n", p.dim(printable(name)+":"), printable((*a.ResponseHeaders)[name]))
		}
		if a.Location != "" {
			fmt.Fprintf(w, "  %s %s\n", p.dim("redirects are not followed: if this URL is the right one, send to"), printable(a.Location))
		}
		if status := a.HTTPStatus; status != nil && a.Outcome == engine.OutcomeRejected.String() && a.ResponseHeader("Retry-After") != "" {
			fmt.Fprintf(w, "  %s\n", p.dim(fmt.Sprintf("a %d is final, whatever Retry-After says: send with --retry-on %d to have it retried", *status, *status)))
		}
		if len(body) > 0 {
			fmt.Fprintln(w)
		}
	}
	if len(body) > 0 {
		fmt.Fprintln(w, bodyText(p, "  ", body, 1024))
	}
}

// printAttempts shows the attempts as a table.
func printAttempts(w io.Writer, p painter, indent string, d client.Delivery) {
	t := newTable("ATTEMPT", "OUTCOME", "STATUS", "LATENCY", "STARTED", "ERROR")
	t.optional = []string{"STARTED", "LATENCY"}
	for _, a := range d.Attempts {
		t.add(plain(strconv.Itoa(a.Attempt)), painted(a.Outcome, p.status), plain(statusText(a.HTTPStatus)),
			plain(shortDuration(time.Duration(a.LatencyMS)*time.Millisecond)), plain(timeText(&a.StartedAt)), painted(errorText(a.Error), p.dim))
	}
	t.write(w, p, indent)
}

// statusText formats an HTTP status, or returns "-" if there is none.
func statusText(status *int) string {
	if status == nil || *status == 0 {
		return "-"
	}
	return strconv.Itoa(*status)
}

// errorText formats an attempt's optional error.
func errorText(text *string) string {
	if text == nil {
		return ""
	}
	return printable(*text)
}

type deliveriesListCmd struct {
	accountFlags `embed:""`
	listFlags    `embed:"" set:"statuses=queued, retrying, delivered, rejected, dead_letter, canceled"`
}

// Run lists deliveries.
func (c *deliveriesListCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	return c.list(sh, c.connectionFlags, api, api.DeliveriesPage)
}

type deliveriesReplayCmd struct {
	accountFlags `embed:""`
	QueueIDs     []string `arg:"" name:"queue_id" help:"Delivery ids (hr_...). A failure for one does not stop the others."`
}

// Run replays the deliveries in order.
func (c *deliveriesReplayCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	return changeEach(sh, c.connectionFlags, api, c.QueueIDs, api.Replay)
}

// changeEach applies change to each delivery, prints each result, and returns the highest exit
// status. It stops early only if the server is unreachable or rejects the key.
func changeEach(sh *shell, c connectionFlags, api *session, ids []string, change func(context.Context, string) (client.Delivery, error)) error {
	worst := exitOK
	for i, id := range ids {
		d, err := change(sh.ctx, id)
		if err == nil {
			if err := printChanged(sh, c, api, d); err != nil {
				return err
			}
			continue
		}
		explained := c.explain(fmt.Errorf("%s: %w", id, err))
		if len(ids) == 1 || sh.ctx.Err() != nil {
			return explained
		}
		fmt.Fprintln(sh.err, printableLines(explained.Error()))
		worst = max(worst, statusOf(explained))
		if _, responded := errors.AsType[*client.Error](err); responded && !errors.Is(err, client.ErrUnauthorized) {
			continue
		}
		if rest := ids[i+1:]; len(rest) > 0 {
			fmt.Fprintf(sh.err, "not tried: %s\n", strings.Join(rest, " "))
		}
		break
	}
	if worst != exitOK {
		return exitWith(worst, nil)
	}
	return nil
}

func printChanged(sh *shell, c connectionFlags, api *session, d client.Delivery) error {
	if c.JSON {
		return printJSONLine(sh.out, api.raw())
	}
	p := painterFor(sh.out)
	_, err := fmt.Fprintf(sh.out, "%s  %s\n", p.bold(d.QueueID), p.status(d.Status))
	return err
}

type deliveriesCancelCmd struct {
	accountFlags `embed:""`
	filterFlags  `embed:"" set:"statuses=queued, retrying"`
	bulkFlags    `embed:""`
	confirmFlags `embed:""`
	QueueIDs     []string `arg:"" optional:"" name:"queue_id" help:"Delivery ids (hr_...). Without ids, the filter flags select the deliveries."`
}

// Validate rejects ids combined with the flags of a bulk operation.
func (c *deliveriesCancelCmd) Validate() error {
	if len(c.QueueIDs) > 0 && (c.filterFlags != filterFlags{} || c.DryRun || c.bulkFlags != bulkFlags{}) {
		return errors.New("ids cannot be combined with a filter, --all, --dry-run, --rate or --detach")
	}
	return c.bulkFlags.Validate()
}

// Run cancels the deliveries. Attempts in flight are not interrupted.
func (c *deliveriesCancelCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	if len(c.QueueIDs) > 0 {
		return changeEach(sh, c.connectionFlags, api, c.QueueIDs, api.Cancel)
	}
	return c.run(sh, c.connectionFlags, api, c.filterFlags, operation{
		verb: "cancel", past: "cancelled", confirmation: c.confirmFlags, call: api.CancelAll,
	})
}

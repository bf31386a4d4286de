package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/tracing"
)

// DeliveriesCmd implements "harepost deliveries".
type DeliveriesCmd struct {
	Get    deliveriesGetCmd    `cmd:"" help:"Show a delivery with its attempts."`
	List   deliveriesListCmd   `cmd:"" help:"List deliveries, newest first."`
	Export deliveriesExportCmd `cmd:"" help:"Write the deliveries that have ended, with their attempts, as NDJSON."`
	Replay deliveriesReplayCmd `cmd:"" help:"Replay finished deliveries by id, each with a new budget of attempts."`
	RunNow deliveriesRunCmd    `cmd:"" name:"run" help:"Attempt pending deliveries now, by id or by filter."`
	Change deliveriesChangeCmd `cmd:"" help:"Change the time, target, headers or policy of pending deliveries, by id or by filter."`
	Cancel deliveriesCancelCmd `cmd:"" help:"Cancel pending deliveries by id or by filter."`
}

func deliveryRoute(id string) remote.Route { return remote.At("/v1/deliveries").Object("delivery", id) }

// deliveryView returns the view of a whole delivery, which reads its callbacks with the session.
func deliveryView(api *remote.Session) view.Single[client.Delivery] {
	return view.Of(func(sh *terminal.Shell, d client.Delivery) { printDelivery(sh, api, d) })
}

// changedView prints one line for each delivery that a command has changed.
var changedView = view.View[client.Delivery]{
	OneLine: true,
	Text:    func(sh *terminal.Shell, d client.Delivery) { terminal.PrintTitle(sh, d.QueueID, d.Status) },
}

// waitFlags holds the flags of commands that can wait for a delivery to finish.
type waitFlags struct {
	Wait        bool          `name:"wait" help:"Wait for the delivery to finish. Exit status: 0 if delivered, 6 if not, 7 on timeout."`
	WaitTimeout time.Duration `name:"wait-timeout" default:"1m" help:"Timeout for --wait."`
}

// Validate rejects --wait-timeout without --wait. It allows the environment variable, which may be
// set for other invocations.
func (w waitFlags) Validate(ctx *kong.Context) error {
	if !w.Wait && remote.IsGiven(ctx, "wait-timeout") {
		return errors.New("--wait-timeout requires --wait")
	}
	return nil
}

type deliveriesGetCmd struct {
	remote.AccountFlags `embed:""`
	waitFlags           `embed:""`
	QueueID             string `arg:"" name:"queue_id" names:"delivery" help:"Delivery id (hr_...), or the id or event id of its message."`
	Payload             bool   `name:"payload" help:"Also show the headers and body, if they are still retained."`
}

// Run shows the delivery.
func (c *deliveriesGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	d, err := c.read(sh, api, c.Payload && !c.Wait)
	if err != nil {
		return err
	}
	if !c.Wait {
		return c.show(sh, api, d)
	}
	d, waitErr := c.await(sh.Ctx, api.Client, d)
	if c.Payload && (waitErr == nil || errors.Is(waitErr, errStillPending)) {
		if d, err = c.read(sh, api, true); err != nil {
			return err
		}
	}
	return c.report(c.Flags, d, waitErr, func() error { return c.show(sh, api, d) })
}

func (c *deliveriesGetCmd) read(sh *terminal.Shell, api *remote.Session, withPayload bool) (d client.Delivery, err error) {
	route := deliveryRoute(c.QueueID)
	if withPayload {
		route = route.Sub("?include=payload")
	}
	err = api.Call(sh.Ctx, http.MethodGet, route, nil, &d)
	return d, err
}

// show prints the delivery and, with --payload, its payload.
func (c *deliveriesGetCmd) show(sh *terminal.Shell, api *remote.Session, d client.Delivery) error {
	if err := deliveryView(api).Print(sh, api, d); err != nil || c.JSON || !c.Payload {
		return err
	}
	return printPayload(sh, d)
}

// printPayload prints the request's headers and body.
func printPayload(sh *terminal.Shell, d client.Delivery) error {
	p := terminal.PainterFor(sh.Out)
	body, err := d.Payload()
	text := terminal.BodyText(p, "", body, len(body))
	switch {
	case errors.Is(err, client.ErrBodyDropped):
		text = p.Dim("the body was dropped by retention")
	case err != nil:
		return err
	}
	fmt.Fprintln(sh.Out)
	for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
		fmt.Fprintf(sh.Out, "%s %s\n", p.Dim(name+":"), terminal.Printable(d.Headers[name]))
	}
	fmt.Fprintf(sh.Out, "\n%s\n", text)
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
func (w waitFlags) report(c remote.Flags, d client.Delivery, waitErr error, show func() error) error {
	pending := errors.Is(waitErr, errStillPending)
	if errors.Is(waitErr, context.Canceled) {
		return exit.With(exit.Failed, fmt.Errorf("%w; the server continues to deliver: harepost deliveries get %s --wait", exit.ErrInterrupted, d.QueueID))
	}
	if waitErr != nil && !pending {
		return c.Explain(waitErr)
	}
	if err := show(); err != nil {
		return err
	}
	switch {
	case pending:
		return exit.With(exit.StillPending, fmt.Errorf("%s is still %s after %s", d.QueueID, d.Status, w.WaitTimeout))
	case d.Status != engine.StatusDelivered.String():
		return exit.With(exit.Undelivered, nil)
	}
	return nil
}

func printDelivery(sh *terminal.Shell, api *remote.Session, d client.Delivery) {
	p := terminal.PainterFor(sh.Out)
	fmt.Fprintf(sh.Out, "%s  %s\n", p.Bold(d.QueueID), p.Status(d.Status))
	if d.Target == "" { // only the receipt is known
		return
	}
	fmt.Fprintf(sh.Out, "%s %s\n", d.Method, terminal.Printable(d.Target))
	now := time.Now()
	fmt.Fprintf(sh.Out, "%s %s", p.Dim("accepted"), terminal.MomentText(&d.CreatedAt, now))
	if d.KeyID != "" {
		fmt.Fprintf(sh.Out, "%s %s", p.Dim(", key"), terminal.Printable(d.KeyID))
	}
	if d.Queue != "" {
		fmt.Fprintf(sh.Out, "%s %s", p.Dim(", queue"), terminal.Printable(d.Queue))
	}
	if d.Credential != "" {
		fmt.Fprintf(sh.Out, "%s %s", p.Dim(", credential"), terminal.Printable(d.Credential))
	}
	if trace := tracing.Parse(d.Traceparent); trace.IsValid() {
		fmt.Fprintf(sh.Out, "%s %x", p.Dim(", trace"), trace.Trace)
	}
	if d.NextAttemptAt != nil && d.WaitingFor == "" && !d.NextAttemptAt.After(now) {
		fmt.Fprint(sh.Out, p.Dim(", an attempt is running"))
	} else if d.NextAttemptAt != nil {
		fmt.Fprintf(sh.Out, "%s %s", p.Dim(", next attempt"), terminal.MomentText(d.NextAttemptAt, now))
	}
	if d.RetryDelay != "" {
		fmt.Fprintf(sh.Out, "%s %s", p.Dim(", retry delay"), terminal.Printable(d.RetryDelay))
	}
	if d.WaitingFor != "" {
		fmt.Fprintf(sh.Out, "%s %s", p.Dim(", reason for waiting:"), terminal.Printable(d.WaitingFor))
		if d.HeldBy != "" {
			fmt.Fprintf(sh.Out, " (%s)", terminal.Printable(d.HeldBy))
		}
	}
	fmt.Fprintln(sh.Out)
	if d.AttemptsLeft.Max > 0 {
		fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("attempts left:"), attemptsLeftText(&d))
	}
	if d.WaitingFor == "order" && d.OrderingKey != "" {
		list := "harepost deliveries list --ordering-key=" + phrase.Word(d.OrderingKey) + remote.AccountFlags{AccountID: d.AccountID}.AccountFlag()
		fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("to see what it waits for:"), terminal.Printable(list))
	}
	printCallbacks(sh, api, &d)
	if d.ScheduleID != "" {
		fmt.Fprintf(sh.Out, "%s %s%s %s\n", p.Dim("schedule"), terminal.Printable(d.ScheduleID), p.Dim(", planned for"), terminal.TimeText(&d.PlannedAt))
	}
	if len(d.Attempts) > 0 {
		fmt.Fprintln(sh.Out)
		printAttempts(sh.Out, p, "", d)
		printLastResponse(sh.Out, p, d.Attempts[len(d.Attempts)-1])
	}
	if advice := failureOf(&d).Advice(); advice != "" {
		fmt.Fprintf(sh.Out, "\n%s\n", p.Dim(advice))
	}
}

// attemptsLeftText says how many attempts a pending send has left.
func attemptsLeftText(d *client.Delivery) string {
	left, text := d.AttemptsLeft, strconv.Itoa(d.AttemptsLeft.Max)
	if left.Min < left.Max {
		text = fmt.Sprintf("%d to %d, depending on how they fail", left.Min, left.Max)
		if !d.NextRunAt.IsZero() {
			text += ", until the next run at " + terminal.TimeText(&d.NextRunAt)
		}
	}
	if d.ExpiresAt != nil {
		text += ", unless it expires first"
	}
	return text
}

// failureOf describes the last attempt of a delivery.
func failureOf(d *client.Delivery) remote.Failure {
	f := remote.Failure{Cause: d.Cause, Credential: d.Credential, Message: d.MessageID, AccountFlag: remote.AccountFlags{AccountID: d.AccountID}.AccountFlag()}
	if d.Customer != nil {
		f.Endpoint = d.Customer.Endpoint.ID
	}
	return f
}

// printLastResponse prints the retained headers and body of the last attempt's response.
func printLastResponse(w io.Writer, p terminal.Painter, a client.Attempt) {
	r := terminal.Response{Attempt: a.Attempt, Location: a.Location, Truncated: a.ResponseBodyTruncated}
	r.Body, _ = a.Response() // --json has a body that cannot be decoded
	if a.ResponseHeaders != nil {
		r.Headers = *a.ResponseHeaders
	}
	if status := a.HTTPStatus; status != nil && a.Outcome == engine.OutcomeRejected.String() && a.ResponseHeader("Retry-After") != "" {
		r.Advice = fmt.Sprintf("a %d is final, whatever Retry-After says: send with --retry-on %d to have it retried", *status, *status)
	}
	r.Print(w, p, terminal.ShortBodyBytes)
}

// printAttempts shows the attempts as a table.
func printAttempts(w io.Writer, p terminal.Painter, indent string, d client.Delivery) {
	t := terminal.NewTable("ATTEMPT", "OUTCOME", "STATUS", "LATENCY", "STARTED", "ERROR")
	t.Optional = []string{"STARTED", "LATENCY"}
	for _, a := range d.Attempts {
		t.Add(terminal.Plain(strconv.Itoa(a.Attempt)), terminal.Painted(a.Outcome, p.Status), terminal.Plain(terminal.StatusText(a.HTTPStatus)),
			terminal.Plain(phrase.Duration(time.Duration(a.LatencyMS)*time.Millisecond)), terminal.Plain(terminal.TimeText(&a.StartedAt)), terminal.Painted(terminal.ErrorText(a.Error), p.Dim))
	}
	t.Write(w, p, indent)
	for _, a := range d.Attempts {
		if a.Target != "" {
			fmt.Fprintf(w, "%s%s %s\n", indent, p.Dim(fmt.Sprintf("attempt %d went to", a.Attempt)), terminal.Printable(a.Target))
		}
		if a.Warnings != nil {
			for _, text := range *a.Warnings {
				fmt.Fprintf(w, "%s%s %s\n", indent, p.Dim(fmt.Sprintf("warning of attempt %d:", a.Attempt)), terminal.Printable(text))
			}
		}
		if a.Timing.Resent && !strings.HasPrefix(terminal.ErrorText(a.Error), "connection_refused") {
			fmt.Fprintf(w, "%s%s\n", indent, p.Dim(fmt.Sprintf("attempt %d was sent twice: the first connection failed before any response", a.Attempt)))
		}
	}
}

type deliveriesListCmd struct {
	remote.AccountFlags    `embed:""`
	listFlags              `embed:"" set:"statuses=queued, retrying, delivered, rejected, dead_letter, canceled; pending for queued and retrying, or dead for rejected and dead_letter"`
	remote.AllAccountsFlag `embed:""`
	Follow                 bool `name:"follow" help:"Print deliveries as they are accepted and as they end, from --since or now, until Ctrl-C. With --json, one per line."`
}

// Validate rejects the flags of pages together with --follow.
func (c *deliveriesListCmd) Validate(ctx *kong.Context) error {
	hasPageFlag := c.All || c.Cursor != "" || remote.IsGiven(ctx, "limit") || remote.IsGiven(ctx, "until")
	if c.Follow && hasPageFlag {
		return errors.New("--follow cannot be combined with --all, --cursor, --limit or --until")
	}
	return c.listFlags.Validate()
}

// ProvideSession returns a session for the selected accounts.
func (c *deliveriesListCmd) ProvideSession() (*remote.Session, error) {
	return c.Session(c.AccountFlags)
}

// Run lists deliveries.
func (c *deliveriesListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	all := c.CoversAll(c.AccountFlags)
	if !c.Follow {
		return c.list(sh, api, all, api.DeliveriesPage)
	}
	f := c.filter(time.Now())
	if all {
		f.AccountID = client.AllAccounts
	}
	return followDeliveries(sh, api, f)
}

type deliveriesReplayCmd struct {
	remote.AccountFlags `embed:""`
	waitFlags           `embed:""`
	QueueIDs            []string `arg:"" name:"queue_id" names:"delivery" help:"Delivery ids (hr_...), or ids of messages with one delivery. A failure for one does not stop the others."`
}

// Run replays the deliveries in order.
func (c *deliveriesReplayCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if c.Wait {
		return c.replayAndWait(sh, api)
	}
	return changeEach(sh, c.Flags, c.QueueIDs, api.Replay, func(d client.Delivery) error {
		return changedView.Print(sh, api, d)
	})
}

// replayAndWait replays all deliveries first, and then waits for them within one timeout.
func (c *deliveriesReplayCmd) replayAndWait(sh *terminal.Shell, api *remote.Session) error {
	var replayed []client.Delivery
	err := changeEach(sh, c.Flags, c.QueueIDs, api.Replay, func(d client.Delivery) error {
		fmt.Fprintf(sh.Err, "%s is %s, waiting for the result\n", terminal.Printable(d.QueueID), terminal.Printable(d.Status))
		replayed = append(replayed, d)
		return nil
	})
	if err != nil && !exit.Silent(err) {
		return err
	}
	worst := exit.StatusOf(err)
	ctx, cancel := context.WithTimeoutCause(sh.Ctx, c.WaitTimeout, errStillPending)
	defer cancel()
	for _, d := range replayed {
		d, waitErr := c.await(ctx, api.Client, d)
		if errors.Is(waitErr, errStillPending) { // an earlier delivery may have used up the time
			if d, waitErr = api.Delivery(sh.Ctx, d.QueueID); waitErr == nil && !d.Ended() {
				waitErr = errStillPending
			}
		}
		err := c.report(c.Flags, d, waitErr, func() error {
			if c.JSON || len(c.QueueIDs) > 1 {
				return changedView.Print(sh, api, d)
			}
			return deliveryView(api).Print(sh, api, d)
		})
		if len(c.QueueIDs) == 1 || err != nil && sh.Ctx.Err() != nil {
			return err
		}
		if err != nil && !exit.Silent(err) {
			fmt.Fprintln(sh.Err, terminal.PrintableLines(err.Error()))
		}
		worst = max(worst, exit.StatusOf(err))
	}
	return exit.With(worst, nil)
}

// changeEach applies change to each delivery, passes each result to changed, and returns the
// highest exit status. It stops early only if the server is unreachable or rejects the key.
func changeEach(sh *terminal.Shell, c remote.Flags, ids []string, change func(context.Context, string) (client.Delivery, error), changed func(client.Delivery) error) error {
	worst := exit.OK
	for i, id := range ids {
		d, err := change(sh.Ctx, id)
		if err == nil {
			if err := changed(d); err != nil {
				return err
			}
			continue
		}
		explained := c.Explain(fmt.Errorf("%s: %w", id, err))
		if len(ids) == 1 || sh.Ctx.Err() != nil {
			return explained
		}
		fmt.Fprintln(sh.Err, terminal.PrintableLines(explained.Error()))
		worst = max(worst, exit.StatusOf(explained))
		if _, responded := errors.AsType[*client.Error](err); responded && !errors.Is(err, client.ErrUnauthorized) {
			continue
		}
		if rest := ids[i+1:]; len(rest) > 0 {
			fmt.Fprintf(sh.Err, "not tried: %s\n", strings.Join(rest, " "))
		}
		break
	}
	if worst != exit.OK {
		return exit.With(worst, nil)
	}
	return nil
}

// pendingFlags select pending deliveries by id or by filter.
type pendingFlags struct {
	remote.AccountFlags `embed:""`
	filterFlags         `embed:"" set:"statuses=queued, retrying"`
	bulkFlags           `embed:""`
	confirmFlags        `embed:""`
	QueueIDs            []string `arg:"" optional:"" name:"queue_id" names:"delivery" help:"Delivery ids (hr_...), or ids of messages with one delivery. Without ids, the filter flags select the deliveries."`
}

// Validate rejects ids combined with the flags of a bulk operation.
func (c *pendingFlags) Validate() error {
	if len(c.QueueIDs) > 0 && (c.filterFlags != filterFlags{} || c.DryRun || c.bulkFlags != bulkFlags{}) {
		return errors.New("ids cannot be combined with a filter, --all, --dry-run, --rate or --detach")
	}
	return c.bulkFlags.Validate()
}

// apply calls one for each id. Without ids, it runs op for the filter.
func (c *pendingFlags) apply(sh *terminal.Shell, api *remote.Session, one func(context.Context, string) (client.Delivery, error), op operation) error {
	if len(c.QueueIDs) == 0 {
		op.confirmation = c.confirmFlags
		return c.run(sh, api, c.filterFlags, op)
	}
	return changeEach(sh, c.Flags, c.QueueIDs, one, func(d client.Delivery) error {
		view.Warn(sh, d.Warnings...)
		return changedView.Print(sh, api, d)
	})
}

type deliveriesCancelCmd struct {
	pendingFlags `embed:""`
}

// Run cancels the deliveries. Attempts in flight are not interrupted.
func (c *deliveriesCancelCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.apply(sh, api, api.Cancel, operation{verb: "cancel", past: "cancelled", call: api.CancelAll})
}

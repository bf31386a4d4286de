package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/internal/phrase"
)

// JobsCmd manages jobs: replays, cancellations, changes, purges, and resends and
// expunges of messages.
type JobsCmd struct {
	List   jobsListCmd   `cmd:"" help:"List the jobs, newest first: bulk replays, cancellations, changes, purges and expunges."`
	Get    jobsGetCmd    `cmd:"" help:"Show a job's progress."`
	Watch  jobsWatchCmd  `cmd:"" help:"Follow a job until it finishes. Exits with status 1 if it is canceled."`
	Cancel jobsCancelCmd `cmd:"" help:"Stop a job. Completed changes are not undone."`
}

var jobsRoute = remote.At("/v1/jobs")

var jobView = view.View[client.Job]{
	Text:    printJob,
	Columns: []string{"ID", "KIND", "STATUS", "MATCHED", "DONE", "SKIPPED", "FAILED", "CREATED"},
	Row: func(p terminal.Painter, j client.Job) []terminal.Cell {
		return []terminal.Cell{
			terminal.Plain(j.JobID), terminal.Plain(kindText(j)), terminal.Painted(statusText(j), p.Status), terminal.Plain(matchedText(j.Matched)),
			terminal.Plain(phrase.Count(j.Done)), terminal.Plain(phrase.Count(j.Skipped)), terminal.Plain(failedText(j)),
			terminal.Plain(terminal.TimeText(&j.CreatedAt)),
		}
	},
}

type jobsListCmd struct {
	remote.AccountFlags `embed:""`
}

// Run lists the jobs.
func (c *jobsListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return jobView.List(sh, api, jobsRoute)
}

// failedText returns how many of a job's attempts have failed.
func failedText(j client.Job) string {
	switch {
	case j.Attempts != nil:
		return phrase.Count(j.Attempts.Failed)
	case j.Done > 0 && asksForAttempts(j):
		return "not known"
	}
	return "-"
}

// kindText returns a job's kind, or names the queue that it deletes.
func kindText(j client.Job) string {
	var filter struct{ Queue string }
	if j.DeletesQueue && json.Unmarshal(j.Filter, &filter) == nil {
		return "delete queue " + terminal.Printable(filter.Queue)
	}
	return j.Kind
}

// statusText returns a job's status, or "queued" while it waits for another, or "throttled"
// while it waits for its customer's budget.
func statusText(j client.Job) string {
	switch r := j.Resend; {
	case r != nil && r.Queued:
		return "queued"
	case r != nil && r.Throttled:
		return "throttled"
	}
	return j.Status
}

// matchedText formats a count, or returns "-" while the server is still counting.
func matchedText(n *int64) string {
	if n == nil {
		return "-"
	}
	return phrase.Count(*n)
}

type jobsGetCmd struct {
	remote.AccountFlags `embed:""`
	ID                  string `arg:"" names:"job" help:"Job id (job_...), from jobs list, or its id in Svix's API (qtask_...)."`
}

// Run shows the job.
func (c *jobsGetCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return jobView.Show(sh, api, http.MethodGet, jobsRoute.Object("job", c.ID), nil)
}

type jobsWatchCmd struct {
	remote.AccountFlags `embed:""`
	ID                  string `arg:"" names:"job" help:"Job id (job_...), from jobs list, or its id in Svix's API (qtask_...)."`
}

// Run watches the job.
func (c *jobsWatchCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	var j client.Job
	if err := api.Call(sh.Ctx, http.MethodGet, jobsRoute.Object("job", c.ID), nil, &j); err != nil {
		return err
	}
	_, err := follow(sh, api, j)
	return err
}

type jobsCancelCmd struct {
	remote.AccountFlags `embed:""`
	ID                  string `arg:"" names:"job" help:"Job id (job_...), from jobs list, or its id in Svix's API (qtask_...)."`
}

// Run stops the job.
func (c *jobsCancelCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return jobView.Show(sh, api, http.MethodPost, jobsRoute.Object("job", c.ID).Sub("/cancel"), nil)
}

func printJob(sh *terminal.Shell, j client.Job) {
	p := terminal.PainterFor(sh.Out)
	now := time.Now()
	fmt.Fprintf(sh.Out, "%s  %s  %s\n", p.Bold(j.JobID), kindText(j), p.Status(statusText(j)))
	if j.AppID != "" {
		fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("application"), terminal.Printable(j.AppID))
	}
	if r := j.Resend; r != nil {
		fmt.Fprintf(sh.Out, "%s %s, %s %s, %s %s\n", p.Dim("type"), terminal.Printable(r.Task),
			p.Dim("application"), terminal.Printable(r.AppID), p.Dim("endpoint"), terminal.Printable(r.EndpointID))
		if r.Throttled {
			fmt.Fprintf(sh.Out, "%s the customer's budget is spent: repair the receiver, or start the job with your own key\n", p.Dim("reason"))
		}
		if r.Error != nil {
			fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("reason"), terminal.Printable(*r.Error))
		}
	}
	if filter := filterText(j); filter != "" {
		fmt.Fprintf(sh.Out, "%s %s\n", p.Dim("filter"), filter)
	}
	fmt.Fprintf(sh.Out, "%s %s, %s %s, %s %s, %s %s\n", p.Dim("matched"), matchedText(j.Matched), p.Dim("done"), phrase.Count(j.Done),
		p.Dim("skipped"), phrase.Count(j.Skipped), p.Dim("remaining"), matchedText(j.Remaining))
	if a := j.Attempts; a != nil {
		label := "attempts:"
		if counted := a.Delivered + a.Failed + a.Waiting; counted < j.Done {
			label = "first " + phrase.Count(counted) + " attempts:"
		}
		fmt.Fprintf(sh.Out, "%s %d delivered, %d failed, %d not ended yet\n", p.Dim(label), a.Delivered, a.Failed, a.Waiting)
	} else if j.Done > 0 && asksForAttempts(j) {
		fmt.Fprintf(sh.Out, "%s their results are no longer known, as after a restart; the list of deliveries has them\n", p.Dim("attempts:"))
	}
	fmt.Fprintf(sh.Out, "%s %s, %s %s\n", p.Dim("started"), terminal.MomentText(&j.CreatedAt, now), p.Dim("updated"), terminal.MomentText(&j.UpdatedAt, now))
}

// filterText lists the fields of a job's filter.
func filterText(j client.Job) string {
	var fields map[string]string
	_ = json.Unmarshal(j.Filter, &fields) // a job of messages has none
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		parts = append(parts, fmt.Sprintf("%s=%q", terminal.Printable(name), fields[name]))
	}
	return strings.Join(parts, " ")
}

// asksForAttempts reports whether a job makes attempts, besides those that were planned.
func asksForAttempts(j client.Job) bool {
	var change struct {
		Replay      bool
		KeepRetries bool `json:"keep_retries"`
	}
	_ = json.Unmarshal(j.Change, &change) // only a change has one
	return j.Kind == "replay" || j.Resend != nil || change.Replay || change.KeepRetries
}

// confirmFlags holds the confirmation flags of destructive bulk commands.
type confirmFlags struct {
	Yes    bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
	DryRun bool `name:"dry-run" help:"Only count the matching deliveries."`
}

// bulkFlags holds the flags of commands that start a bulk operation.
type bulkFlags struct {
	Rate   int  `name:"rate" default:"0" help:"Maximum deliveries per second. 0 runs as fast as possible without delaying other sends."`
	All    bool `name:"all" help:"Select all deliveries explicitly. This is also the default without a filter."`
	Detach bool `name:"detach" help:"Print the job's id and exit without waiting (see: harepost jobs watch)."`
}

// An operation describes one kind of bulk command.
type operation struct {
	verb, past   string // replay, replayed
	confirmation confirmFlags
	call         func(context.Context, client.Bulk) (client.Job, error)
	whenEmpty    func(client.Bulk) // if not nil, it is called last when no delivery has matched
}

// Validate rejects a negative rate.
func (b bulkFlags) Validate() error {
	if b.Rate < 0 {
		return fmt.Errorf("--rate must not be negative, not %d", b.Rate)
	}
	return nil
}

// run starts the operation and follows its progress. For a dry run or a confirmation prompt, it
// first counts the matching deliveries.
func (b bulkFlags) run(sh *terminal.Shell, api *remote.Session, flags filterFlags, op operation) error {
	if b.All && flags != (filterFlags{}) {
		return exit.Usagef("--all cannot be combined with a filter")
	}
	// Build the filter once, so that "90m" means the same time for the count and the operation.
	work := client.Bulk{Filter: flags.filter(time.Now()), All: flags == filterFlags{}, RatePerSecond: b.Rate}
	isEmpty := false
	defer func() {
		if isEmpty && op.whenEmpty != nil && !api.JSON {
			op.whenEmpty(work)
		}
	}()
	if op.confirmation.DryRun || !op.confirmation.Yes {
		count := work
		count.DryRun = true
		counted, err := op.call(sh.Ctx, count)
		if err != nil {
			return api.Explain(err)
		}
		n := *counted.Matched - counted.Skipped
		isEmpty = n == 0
		view.Warn(sh, counted.Warnings...)
		if counted.Skipped > 0 {
			view.Warn(sh, deliveriesText(counted.Skipped)+" would be skipped, such as "+counted.SkipReason)
		}
		if op.confirmation.DryRun {
			return view.Printf(sh, api, "%s would be %s\n", deliveriesText(n), op.past)
		}
		if n == 0 {
			return view.Printf(sh, api, "nothing matches, nothing was %s\n", op.past)
		}
		if err := sh.Confirm(op.confirmation.Yes, fmt.Sprintf("This would %s %s.", op.verb, deliveriesText(n))); err != nil {
			return err
		}
		work.AsOf = counted.AsOf
	}
	j, err := op.call(sh.Ctx, work)
	if err != nil {
		return api.Explain(err)
	}
	if op.confirmation.Yes { // otherwise the count has shown them
		view.Warn(sh, j.Warnings...)
	}
	if b.Detach {
		return jobView.Print(sh, api, j)
	}
	j, err = follow(sh, api, j)
	isEmpty = err == nil && j.Done+j.Skipped == 0
	return err
}

// follow shows a job's progress until it finishes, then prints and returns the result.
func follow(sh *terminal.Shell, api *remote.Session, j client.Job) (client.Job, error) {
	bar := terminal.NewProgress(sh.Err, j.Kind, time.Now())
	j, err := api.WaitJob(sh.Ctx, j, func(j client.Job) { bar.Show(jobCounts(j), time.Now()) })
	bar.End()
	switch {
	case errors.Is(err, context.Canceled):
		return j, exit.With(exit.Failed, fmt.Errorf("stopped watching, but %s is still running: harepost jobs watch %s, or cancel %s", j.JobID, j.JobID, j.JobID))
	case err != nil:
		return j, api.Explain(err)
	}
	j = awaitAttempts(sh, api, j)
	if err := jobView.Print(sh, api, j); err != nil {
		return j, err
	}
	if j.Change != nil && j.Skipped > 0 {
		view.Warn(sh, "some deliveries were skipped: the same change with --dry-run shows why, unless they had finished")
	}
	if j.Status != client.JobDone {
		return j, exit.With(exit.Failed, fmt.Errorf("%s was %s before it finished", j.JobID, j.Status))
	}
	return j, nil
}

// maxAttemptsWait is how long a command waits for the results of a job's attempts.
const maxAttemptsWait = 10 * time.Second

// awaitAttempts returns a finished job once its attempts have ended, or as it is after maxAttemptsWait.
func awaitAttempts(sh *terminal.Shell, api *remote.Session, j client.Job) client.Job {
	for end := time.Now().Add(maxAttemptsWait); j.Attempts != nil && j.Attempts.Waiting > 0 && time.Now().Before(end); {
		time.Sleep(maxAttemptsWait / 50)
		later, err := api.Job(sh.Ctx, j.JobID)
		if err != nil { // the job itself has succeeded
			break
		}
		j = later
	}
	return j
}

// jobCounts returns the progress of a job.
func jobCounts(j client.Job) terminal.Counts {
	c := terminal.Counts{Done: j.Done + j.Skipped, Total: -1}
	if j.Matched != nil {
		c.Total = *j.Matched
	}
	if j.Resend != nil && j.Resend.Throttled {
		c.Note = "throttled by the customer's budget"
	}
	return c
}

// deliveriesText formats a number of deliveries.
func deliveriesText(n int64) string { return phrase.Plural(n, "delivery", "deliveries") }

package svixcmd

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/phrase"
)

// taskHelp ends the help of the commands that start a task.
const taskHelp = ` It runs as a job on the server: follow or cancel it with "harepost jobs".`

// A task is the response of a request that starts one.
type task struct {
	ID   string `json:"id"`
	Data struct {
		JobID string `json:"jobId"`
	} `json:"data"`
}

// printJobHint prints how to follow a task, if the command line can: "jobs" calls /v1, which takes no JWT.
func (a appArgs) printJobHint(sh *terminal.Shell, t task) {
	if !a.HasSvixToken() {
		fmt.Fprintln(sh.Out, "The job has started. To follow it:", a.command("jobs watch", t.Data.JobID))
	}
}

// taskArgs holds the arguments and flags of the commands that resend messages to an endpoint.
type taskArgs struct {
	endpointArgs `embed:""`
	DryRun       bool `name:"dry-run" help:"Only count the messages that would be replayed."`
}

// startTask starts a task for a period, or counts its messages. body has the request's other fields.
func (e taskArgs) startTask(sh *terminal.Shell, api *remote.Session, suffix string, period periodFlags, body fields) error {
	now := time.Now()
	since, until := period.period(sh, now)
	if since.IsZero() {
		return exit.Usagef("--since is required, for example --since 24h")
	}
	body["since"] = since.UTC()
	if !until.IsZero() {
		body["until"] = until.UTC()
	}
	route := e.endpointRoute().Sub(suffix)
	if e.DryRun {
		return countTask(sh, api, route, body)
	}
	if _, err := e.readEnabled(sh, api); err != nil {
		return err
	}
	return view.Of(func(sh *terminal.Shell, t task) {
		e.printJobHint(sh, t)
		fmt.Fprintln(sh.Out, "To see the results:", terminal.Printable(e.command("endpoints attempts", e.App, e.Endpoint)))
	}).Show(sh, api, http.MethodPost, route, body)
}

// A Count is the result of a dry run of a task.
type Count struct {
	Count    int64  `json:"count"`
	Expired  int64  `json:"expired"` // selected, but without a payload
	Exact    bool   `json:"exact"`
	Iterator string `json:"iterator,omitempty"` // continues a count that is not exact
}

// countTask prints how many messages a task would send. The server counts them in parts.
func countTask(sh *terminal.Shell, api *remote.Session, route remote.Route, body fields) error {
	var sum Count
	for query := (url.Values{"dry_run": {"true"}}); !sum.Exact; {
		var part Count
		if err := api.Call(sh.Ctx, http.MethodPost, route.Query(query), body, &part); err != nil {
			return err
		}
		if !part.Exact && (part.Iterator == "" || part.Iterator == query.Get("iterator")) {
			return errors.New("the response neither ends the count nor names its next part")
		}
		sum = Count{Count: sum.Count + part.Count, Expired: sum.Expired + part.Expired, Exact: part.Exact}
		query.Set("iterator", part.Iterator)
	}
	if api.JSON {
		return terminal.PrintJSON(sh.Out, sum)
	}
	fmt.Fprintf(sh.Out, "This would send %s.\n", phrase.Plural(sum.Count, "message", "messages"))
	if sum.Expired > 0 {
		fmt.Fprintf(sh.Out, "It would skip %s without a payload.\n", phrase.Plural(sum.Expired, "message", "messages"))
	}
	return nil
}

type endpointsRecoverCmd struct {
	taskArgs    `embed:""`
	periodFlags `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *endpointsRecoverCmd) Help() string {
	return `Each message that has a failed attempt in the period, and has never arrived, gets one attempt. --since is required, and the period is at most 14 days long.` + taskHelp
}

// Run starts the recovery.
func (c *endpointsRecoverCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.startTask(sh, api, "/recover", c.periodFlags, fields{})
}

type endpointsReplayMissingCmd struct {
	taskArgs    `embed:""`
	periodFlags `embed:""`
	CatchUp     bool `name:"catch-up" help:"Send instead all that has not arrived because the endpoint was disabled, has failed or had dropped its subscription. It leaves out what was skipped or canceled by name."`
}

// Help returns the text that kong shows below the usage line.
func (c *endpointsReplayMissingCmd) Help() string {
	return `Each message of the period that passes the endpoint's filters, and was never queued for it, gets one attempt. --since is required.` + taskHelp
}

// Run starts the replay.
func (c *endpointsReplayMissingCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	body := fields{}
	if c.CatchUp {
		body["catchUp"] = true
	}
	return c.startTask(sh, api, "/replay-missing", c.periodFlags, body)
}

type endpointsBulkReplayCmd struct {
	taskArgs    `embed:""`
	filterFlags `embed:""`
	Status      string `name:"status" enum:",success,fail,sending,canceled" default:"" placeholder:"STATUS" help:"Only messages with this status at the endpoint: success, fail, sending or canceled."`
	Response    string `name:"response" enum:",none,1xx,2xx,3xx,4xx,5xx" default:"" placeholder:"CLASS" help:"Only messages whose last attempt got this response: 1xx to 5xx, or none."`
}

// Help returns the text that kong shows below the usage line.
func (c *endpointsBulkReplayCmd) Help() string {
	return `Each message of the period that has an attempt at the endpoint gets one more, so the receiver may get it twice. --since is required.` + taskHelp
}

// Run starts the replay.
func (c *endpointsBulkReplayCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	body := fields{}
	if len(c.EventTypes) > 0 {
		body["eventTypes"] = c.EventTypes
	}
	if c.Channel != "" {
		body["channel"] = c.Channel
	}
	if c.Tag != "" {
		body["tag"] = c.Tag
	}
	if status, given := map[string]fanout.Status{"success": fanout.Success, "fail": fanout.Fail, "sending": fanout.Sending, "canceled": fanout.Canceled}[c.Status]; given {
		body["status"] = status
	}
	if class, given := map[string]int{"none": 0, "1xx": 100, "2xx": 200, "3xx": 300, "4xx": 400, "5xx": 500}[c.Response]; given {
		body["statusCodeClass"] = class
	}
	return c.startTask(sh, api, "/bulk-replay", c.periodFlags, body)
}

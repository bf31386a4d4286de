package svixcmd

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// reasons explain the API's words for why a message waits, or was skipped.
var reasons = map[string]string{
	"due":         "it waits for the time of its next attempt",
	"turn":        "others are ahead",
	"concurrency": "the endpoint is at its limit of attempts in flight",
	"rate":        "the endpoint is at its rate limit",
	"retry_after": "the endpoint asked for a pause",
	"breaker":     "the endpoint keeps failing",
	"paused":      "its destination is paused",
	"suspended":   "the account is suspended",
	"proxy":       "the server's proxy is down",
	"resolver":    "the server's name servers are down",
	"sockets":     "the server is out of sockets",
	"copy":        "the server is a copy, which sends nothing",
	"disabled":    "the endpoint was disabled at acceptance",
	"filter":      "the message did not pass the endpoint's filter",
	"order":       "the endpoint is ordered, and an earlier message is not finished",
}

// reasonText returns a word of the API with its explanation.
func reasonText(word string) string {
	if reasons[word] == "" {
		return word
	}
	return word + ": " + reasons[word]
}

// summaryText explains the status of a message over all of its endpoints.
func summaryText(d *client.MessageDelivery) string {
	var parts []string
	for _, status := range [...]string{"failed", "pending", "delivered", "canceled", "skipped"} {
		if n := d.Counts[status]; n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, status))
		}
	}
	switch {
	case len(parts) > 1:
		return d.Status + " (" + strings.Join(parts, ", ") + ")"
	case len(parts) == 1:
		return d.Status
	case d.Exact:
		return d.Status + ": no endpoint subscribed to it at acceptance"
	}
	return d.Status + ": no endpoint subscribed to it, they were disabled, or its attempts are past their retention"
}

// A progress is an endpoint with the status of one message.
type progress struct {
	ID, UID, URL, StatusText, WaitingFor, Skipped string
	Deleted                                       bool
	NextAttempt                                   time.Time
}

// name returns the name that commands take for the endpoint. Another may have a deleted one's uid.
func (e *progress) name() string {
	if e.Deleted {
		return e.ID + " (deleted)"
	}
	return cmp.Or(e.UID, e.ID)
}

// status returns the word for the message's status at the endpoint.
func (e *progress) status() string {
	switch {
	case e.Skipped != "":
		return "skipped"
	case e.StatusText == "canceled":
		return e.StatusText
	case !e.NextAttempt.IsZero():
		return "pending"
	case e.StatusText == "success":
		return "delivered"
	}
	return "failed"
}

// reasonWord returns the key of reasons for why the message waits or was skipped, or "".
func (e *progress) reasonWord() string {
	if e.Skipped == "" && e.StatusText == "canceled" {
		return e.StatusText
	}
	return cmp.Or(e.Skipped, e.WaitingFor)
}

func (e *progress) reason() string {
	if e.reasonWord() == "canceled" {
		return "by a person, a change of the endpoint or its script; the last attempt says which"
	}
	return reasonText(e.reasonWord())
}

var progressView = view.View[progress]{
	Columns:  []string{"ENDPOINT", "STATUS", "NEXT ATTEMPT", "REASON", "TARGET"},
	Optional: []string{"NEXT ATTEMPT"},
	Row: func(p terminal.Painter, e progress) []terminal.Cell {
		return []terminal.Cell{cell(e.name()), terminal.Painted(e.status(), p.Status), timeCell(e.NextAttempt), cell(e.reason()), cell(targetText(e.URL))}
	},
}

// progressRoute lists the first endpoints of the message, including those that have skipped it.
func (m messageArgs) progressRoute(limit int) remote.Route {
	return m.messageRoute().Sub(fmt.Sprintf("/endpoint?limit=%d&with_skipped=true", limit))
}

// maxShownEndpoints is how many endpoints "messages get" shows.
const maxShownEndpoints = 10

// printStatus prints the status of a message, and then its status at its first endpoints.
func (m messageArgs) printStatus(sh *terminal.Shell, api *remote.Session, d *client.MessageDelivery) error {
	var page svixapi.Page[progress]
	route := m.progressRoute(maxShownEndpoints)
	if err := api.Call(sh.Ctx, http.MethodGet, route, nil, &page); err != nil {
		return err
	}
	terminal.PrintField(sh, "status", summaryText(d))
	for _, e := range page.Data {
		terminal.PrintField(sh, "endpoint", e.name()+"  "+targetText(e.URL))
		text := e.status()
		if !e.NextAttempt.IsZero() {
			text += ", next attempt " + terminal.MomentText(&e.NextAttempt, time.Now())
		}
		if e.reason() != "" {
			text += ", " + e.reason()
		}
		terminal.PrintField(sh, "", text)
		if word := e.reasonWord(); word == "filter" && !e.Deleted {
			terminal.PrintField(sh, "to see why", m.command("endpoints filter try", m.App, e.name(), "--message", m.Message))
		} else if word == "order" && !e.Deleted {
			terminal.PrintField(sh, "to see why", m.command("endpoints order show", m.App, e.name()))
		}
		if err := m.printFailure(sh, api, &e); err != nil {
			return err
		}
	}
	if !page.Done {
		terminal.PrintField(sh, "", "and more: "+m.command("messages endpoints --all", m.App, m.Message))
	}
	return m.printReceipts(sh, api)
}

// printFailure prints why a message has not arrived at an endpoint, if an attempt has failed.
func (m messageArgs) printFailure(sh *terminal.Shell, api *remote.Session, e *progress) error {
	if status := e.status(); status != "failed" && status != "pending" || e.Deleted {
		return nil
	}
	var last svixapi.Page[attempt]
	route := m.attemptsRoute().Sub("?limit=1&with_content=true&endpoint_id=" + url.QueryEscape(e.ID))
	if err := api.Call(sh.Ctx, http.MethodGet, route, nil, &last); err != nil || len(last.Data) == 0 || last.Data[0].Status != "fail" {
		return err
	}
	a := &last.Data[0]
	cause := cmp.Or(a.Error, responseText(a.Response))
	if a.HTTPStatus != 0 {
		cause = strings.TrimSuffix(terminal.CauseText("", a.HTTPStatus)+": "+responseText(a.Response), ": ")
	}
	terminal.PrintField(sh, "last error", cause)
	m.printAdvice(sh, a.Error, e.ID, a.MessageID)
	terminal.PrintField(sh, "details", m.command("messages attempts", m.App, m.Message)+" --details")
	terminal.PrintField(sh, "replay", m.command("messages resend", m.App, m.Message, e.name()))
	return nil
}

// printAdvice says what to do about a failure that an endpoint's script or credential has caused.
func (f apiFlags) printAdvice(sh *terminal.Shell, cause, endpoint, message string) {
	terminal.PrintField(sh, "advice", remote.Failure{Cause: cause, Endpoint: endpoint, Message: message, AccountFlag: f.AccountFlag()}.Advice())
}

type messagesEndpointsCmd struct {
	messageArgs `embed:""`
	listFlags   `embed:""`
	Skipped     bool `name:"skipped" help:"Include the skipped endpoints in --json, as in the table."`
}

// Run lists the endpoints that subscribed to the message.
func (c *messagesEndpointsCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	filter, listed := url.Values{}, false
	if c.Skipped || !c.JSON {
		filter.Set("with_skipped", "true")
	}
	l := listing[progress]{view: progressView, route: c.messageRoute().Sub("/endpoint"), filter: filter}
	l.view.Row = func(p terminal.Painter, e progress) []terminal.Cell {
		listed = true
		return progressView.Row(p, e)
	}
	err := l.print(sh, api, c.listFlags)
	if err != nil || c.JSON || c.Cursor != "" {
		return err
	}
	if err = c.printReceipts(sh, api); err != nil || listed {
		return err
	}
	var m client.Message
	if err = api.Call(sh.Ctx, http.MethodGet, c.messageRoute().Sub("?with_content=false&with_status=true"), nil, &m); err == nil && m.Delivery != nil {
		fmt.Fprintln(sh.Err, "The message is", terminal.Printable(summaryText(m.Delivery)))
	}
	return err
}

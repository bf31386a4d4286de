package events

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/internal/weburl"
)

// An event is the JSON body of a report to the operator.
type event struct {
	Type             string          `json:"type"`
	At               time.Time       `json:"at"`
	Text             string          `json:"text,omitempty"` // see Reporter.textOf
	AccountID        string          `json:"account_id,omitempty"`
	AppID            string          `json:"app_id,omitempty"`
	Destination      string          `json:"destination,omitempty"` // as in https://host:port
	Customer         *eventCustomer  `json:"customer,omitempty"`
	ConsoleURL       string          `json:"console_url,omitempty"`
	FailingSince     *time.Time      `json:"failing_since,omitempty"`
	FailingSeconds   int64           `json:"failing_seconds,omitempty"`
	Failures         *int            `json:"failures_last_minute,omitempty"`
	Successes        *int            `json:"successes_last_minute,omitempty"`
	Waiting          *int64          `json:"waiting,omitempty"` // deliveries, when a destination's trouble ends
	ProbeAt          *time.Time      `json:"probe_at,omitempty"`
	LagSeconds       *int64          `json:"lag_seconds,omitempty"`
	WaitingFor       string          `json:"waiting_for,omitempty"`
	DeadLetters      *int            `json:"dead_letters_last_hour,omitempty"`
	ThresholdSeconds int64           `json:"threshold_seconds,omitempty"`
	Threshold        int             `json:"threshold,omitempty"`
	LeapSeconds      int64           `json:"leap_seconds,omitempty"`
	Cause            string          `json:"cause,omitempty"`
	Detail           string          `json:"detail,omitempty"`
	Credential       string          `json:"credential,omitempty"`
	ExpiresAt        *time.Time      `json:"expires_at,omitempty"`
	Count            int             `json:"count,omitempty"`
	State            string          `json:"state,omitempty"` // "raised" or "cleared", with Condition
	Condition        *condition.View `json:"condition,omitempty"`

	account account.ID // whose share it counts against, or 0
	logOnly bool       // concerns the delivery of events, so it is only logged
	isRetry bool       // it has been counted as dropped
}

func (ev *event) accountID() account.ID {
	a, _ := account.ParseID(ev.AccountID) // 0 if it has none
	return a
}

// orderingKey returns a key that an event shares with the event that ends it, so that they arrive in order.
func (ev *event) orderingKey() string {
	family, _, _ := strings.Cut(ev.Type, ".")
	switch {
	case ev.Destination != "" && ev.Type != eventLag && ev.Type != eventLagCleared: // the server has one lag
		return fmt.Sprintf("%s_%x", ev.AccountID, ev.lane().Destination)
	case ev.Condition != nil:
		return ev.Condition.ID
	}
	return family
}

// isOfCondition reports whether a stored event has the fields that its type has for a condition.
func (ev *event) isOfCondition() bool {
	return ev.Condition != nil && (ev.Type != eventCertificate || ev.ExpiresAt != nil) && (ev.Type != eventFailing || ev.FailingSince != nil)
}

// ending returns the event that clears the condition that ev has raised.
func (ev *event) ending(now time.Time) event {
	end := event{
		Type: eventCleared, At: now, State: "cleared", Condition: ev.Condition,
		AccountID: ev.AccountID, AppID: ev.AppID, Destination: ev.Destination, Credential: ev.Credential,
	}
	switch ev.Type {
	case eventOutageBegan:
		end.Type, end.Cause, end.FailingSince = eventOutageEnded, ev.Cause, &ev.Condition.Since
	case eventClockLeapt:
		end.Type = eventClockTrusted
	}
	return end
}

// An eventCustomer names the application and the endpoint of a destination, as /v1 does.
type eventCustomer struct {
	App struct {
		ID   string `json:"id"`
		UID  string `json:"uid,omitempty"`
		Name string `json:"name"`
	} `json:"application"`
	Endpoint struct {
		ID  string `json:"id"`
		UID string `json:"uid,omitempty"`
		URL string `json:"url"`
	} `json:"endpoint"`
}

// describe adds the report on an endpoint, if there is one, to an event about its destination.
func (ev *event) describe(r *fanout.EndpointReport) {
	if r == nil {
		return
	}
	ev.AppID, ev.ConsoleURL, ev.Customer = r.App.ID, r.ConsoleURL, new(eventCustomer)
	app, endpoint := &ev.Customer.App, &ev.Customer.Endpoint
	app.ID, app.UID, app.Name = r.App.ID, r.App.UID, r.App.Name
	endpoint.ID, endpoint.UID, endpoint.URL = r.Endpoint.ID, r.Endpoint.UID, r.Endpoint.URLWithoutQuery()
	if h := &r.Health; ev.FailingSince != nil && h.State == fanout.StateFailing {
		// The scheduler knows only the failures since this node became the leader.
		ev.FailingSince, ev.FailingSeconds = &h.FailingSince, int64(ev.At.Sub(h.FailingSince).Seconds())
		if h.Cause != nil {
			ev.Cause, ev.Detail = h.Cause.Code, h.Cause.Text
		}
	}
}

// The types of events.
const (
	eventBreakerOpened      = "destination.breaker_opened"
	eventBreakerClosed      = "destination.breaker_closed"
	eventFailing            = "destination.failing"
	eventRecovered          = "destination.recovered"
	eventLag                = "deliveries.lagging"
	eventLagCleared         = "deliveries.lag_cleared"
	eventDeadLetters        = "dead_letters.many"
	eventDeadLettersCleared = "dead_letters.cleared"
	eventClockLeapt         = "clock.leapt"
	eventClockTrusted       = "clock.trusted"
	eventOutageBegan        = "outage.began"
	eventOutageEnded        = "outage.ended"
	eventCertificate        = "certificate.expiring"
	eventRaised             = "condition.raised"
	eventCleared            = "condition.cleared"
	eventDropped            = "events.dropped"
	eventTest               = core.TestEvent
)

// formatApp returns the text of an application's id, or "" for zero.
func formatApp(app fanout.ID) string {
	if app.IsZero() {
		return ""
	}
	return fanout.AppPrefix.Format(app)
}

// forLog returns a copy of the event without the paths of URLs, which may be credentials.
func (ev event) forLog() *event {
	ev.Detail = weburl.WithoutPaths(ev.Detail)
	if ev.Customer != nil {
		ev.Customer = new(*ev.Customer)
		ev.Customer.Endpoint.URL = weburl.WithoutPaths(ev.Customer.Endpoint.URL)
	}
	if ev.Condition != nil {
		ev.Condition = new(*ev.Condition)
		ev.Condition.Cause = weburl.WithoutPaths(ev.Condition.Cause)
	}
	return &ev
}

func (ev *event) encode() []byte {
	body, err := json.Marshal(ev)
	if err != nil {
		panic("engine: encode an event: " + err.Error()) // numbers and text only
	}
	return body
}

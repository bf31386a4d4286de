package events

import (
	"encoding/json"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

// An event is the JSON body of a report to the operator.
type event struct {
	Type             string     `json:"type"`
	At               time.Time  `json:"at"`
	AccountID        string     `json:"account_id,omitempty"`
	AppID            string     `json:"app_id,omitempty"`
	Destination      string     `json:"destination,omitempty"` // as in https://host:port
	FailingSince     *time.Time `json:"failing_since,omitempty"`
	FailingSeconds   int64      `json:"failing_seconds,omitempty"`
	Failures         *int       `json:"failures_last_minute,omitempty"`
	Successes        *int       `json:"successes_last_minute,omitempty"`
	ProbeAt          *time.Time `json:"probe_at,omitempty"`
	LagSeconds       *int64     `json:"lag_seconds,omitempty"`
	WaitingFor       string     `json:"waiting_for,omitempty"`
	DeadLetters      *int       `json:"dead_letters_last_hour,omitempty"`
	ThresholdSeconds int64      `json:"threshold_seconds,omitempty"`
	Threshold        int        `json:"threshold,omitempty"`
	LeapSeconds      int64      `json:"leap_seconds,omitempty"`
	Cause            string     `json:"cause,omitempty"`
	Detail           string     `json:"detail,omitempty"`
	Count            int        `json:"count,omitempty"`

	account account.ID // whose share it counts against, or 0
	logOnly bool       // concerns the delivery of events, so it is only logged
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
	eventDropped            = "events.dropped"
)

// formatApp returns the text of an application's id, or "" for zero.
func formatApp(app fanout.ID) string {
	if app.IsZero() {
		return ""
	}
	return fanout.AppPrefix.Format(app)
}

func (ev *event) encode() []byte {
	body, err := json.Marshal(ev)
	if err != nil {
		panic("engine: encode an event: " + err.Error()) // numbers and text only
	}
	return body
}

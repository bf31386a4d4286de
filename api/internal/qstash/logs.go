package qstash

import (
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/paging"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// The log is not stored: its entries are derived from the deliveries and their attempts. So it lists
// the newest message first, with its entries from the latest to the earliest. In return it costs no
// write, and follows retention and erasure.

// The states of a log entry.
const (
	stateCreated         = "CREATED"
	stateActive          = "ACTIVE"
	stateDelivered       = "DELIVERED"
	stateError           = "ERROR"
	stateRetry           = "RETRY"
	stateFailed          = "FAILED"
	stateCancelRequested = "CANCEL_REQUESTED"
	stateCanceled        = "CANCELED" // the Python library fails on the other spelling

	stateInProgress = "IN_PROGRESS" // only a filter: the latest entry of each pending message
)

var logStates = []string{
	stateCreated, stateActive, stateDelivered, stateError, stateRetry, stateFailed, stateCancelRequested, stateCanceled, stateInProgress,
}

// A logEntry is one step in the life of a message.
type logEntry struct {
	message *engine.Delivery
	index   int // among the message's entries, from the earliest
	state   string
	time    time.Time
	attempt int       // the number of the attempt whose result the entry has, or 0
	url     string    // the message's at that time
	next    time.Time // when the next attempt is planned, or zero
}

// entriesOf returns the entries of a message, the earliest first.
func entriesOf(d *engine.Delivery) (entries []logEntry) {
	url := d.Target
	if len(d.Attempts) > 0 {
		url = d.Attempts[0].URL
	}
	add := func(state string, at time.Time, attempt int) *logEntry {
		entries = append(entries, logEntry{message: d, index: len(entries), state: state, time: at, attempt: attempt, url: url})
		return &entries[len(entries)-1]
	}
	add(stateCreated, d.CreatedAt, 0).next = d.NotBefore
	canceled := d.Status == engine.StatusCanceled
	for i := range d.Attempts {
		a, n := &d.Attempts[i], i+1
		url = a.URL
		add(stateActive, a.StartedAt, 0)
		if a.Error == "" {
			add(stateDelivered, a.CreatedAt, n)
			continue
		}
		add(stateError, a.CreatedAt, n)
		switch {
		case canceled && a.CreatedAt.After(d.UpdatedAt): // it was in flight
		case a.NextAttemptAt.IsZero():
			add(stateFailed, a.CreatedAt, n)
		default:
			add(stateRetry, a.CreatedAt, n).next = a.NextAttemptAt
		}
	}
	url = d.Target
	if canceled {
		add(stateCancelRequested, d.UpdatedAt, 0)
		add(stateCanceled, d.UpdatedAt, 0)
	} else if !d.Status.Final() { // a change or a replay may have replaced the plan
		entries[len(entries)-1].next = d.NextAttemptAt
	}
	return entries
}

// readStates reads the parameter state. The result is empty if all states are wanted.
func readStates(c *web.Call) (valueSet, error) {
	states := valueSet{}
	for _, value := range c.HTTP.QueryArgs().PeekMulti("state") {
		state := strings.Replace(string(value), "CANCELLED", stateCanceled, 1)
		if slices.Contains(logStates, state) {
			states[state] = true
		} else if state != "" {
			return nil, problem.Invalid("state", problem.Quote(value), "one of "+strings.Join(logStates, ", "))
		}
	}
	return states, nil
}

// selectEntries returns the entries of a message that a filter selects, the latest first. The number
// of a cursor counts the entries that are left of the first message. byURL is from filter.cutURLFields.
func selectEntries(d *engine.Delivery, f, byURL *filter, states valueSet) []logEntry {
	entries := entriesOf(d)
	latest, left := len(entries)-1, len(entries)
	if f.cursor.n > 0 && f.cursor.id == above(d.ID) {
		left = f.cursor.n
	}
	entries = slices.DeleteFunc(entries, func(e logEntry) bool {
		inState := len(states) == 0 || states[e.state] || states[stateInProgress] && e.index == latest && !d.Status.Final()
		return !inState || e.index >= left || e.time.Before(f.since) || !f.until.IsZero() && !e.time.Before(f.until) ||
			!byURL.matchesURL(d, e.url)
	})
	slices.Reverse(entries)
	return entries
}

// maxLogCount bounds a page of the log. Earlier versions of the libraries ask for that many.
const maxLogCount = 1000

// readLog returns a page of the log.
func readLog(c *web.Call) (data []jsonenc.Raw, _ cursorJSON, _ error) {
	f, err := readListFilter(c, maxLogCount)
	if err != nil {
		return nil, cursorJSON{}, err
	}
	states, err := readStates(c)
	if err != nil {
		return nil, cursorJSON{}, err
	}
	within := engine.Filter{Pending: len(states) == 1 && states[stateInProgress], UpdatedSince: f.since, Until: f.until}
	s := scan{filter: f, call: c, controlMatching: c.Engine.Jobs().ControlMatching, within: within, pages: listPages}
	byURL := f.cutURLFields() // a change of target gives the entries of one message different URLs
	var found []logEntry
	next, err := s.run(func(d *engine.Delivery) (bool, error) {
		found = append(found, selectEntries(new(*d), f, byURL, states)...) // a copy, so that the scan's pages are not kept
		return len(found) <= f.count, nil
	})
	if err != nil {
		return nil, cursorJSON{}, err
	}
	content := contentReader{call: c}
	page := paging.Fill(found[:min(len(found), f.count)], false, func(e *logEntry) logJSON { return showLogEntry(c, e, content.read(e.message)) })
	cursor := position{id: next}
	if shown := len(page.Data); shown < len(found) {
		cursor = position{above(found[shown].message.ID), found[shown].index + 1}
	}
	return page.Data, cursorJSON{cursor.String()}, content.err
}

// listLog returns the handler of GET /v2/logs or /v2/events, which differ in the name of the list.
func listLog(name string) web.Handler {
	return func(c *web.Call) error {
		data, cursor, err := readLog(c)
		if err != nil {
			return err
		}
		return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, map[string][]jsonenc.Raw{name: data}, cursor)
	}
}

type logJSON struct {
	Time  int64  `json:"time"`
	State string `json:"state"`
	envelopeJSON
	Body                   []byte              `json:"body,omitempty"`
	Timeout                int64               `json:"timeout"` // milliseconds
	NextDeliveryTime       int64               `json:"nextDeliveryTime,omitzero"`
	Error                  string              `json:"error,omitzero"`
	ResponseStatus         int                 `json:"responseStatus,omitzero"`
	ResponseHeaders        map[string][]string `json:"responseHeaders,omitempty"`
	ResponseBody           []byte              `json:"responseBody,omitempty"`
	CallbackHeaders        map[string][]string `json:"callbackHeaders,omitempty"`
	FailureCallbackHeaders map[string][]string `json:"failureCallbackHeaders,omitempty"`

	// The Python library reads two fields under these names.
	ResponseHeader map[string][]string `json:"responseHeader,omitempty"`
	RetryDelayExpr string              `json:"retryDelayExpr,omitzero"`
}

// showLogEntry returns an entry of d, which has its content.
func showLogEntry(c *web.Call, e *logEntry, d *engine.Delivery) logJSON {
	v := logJSON{
		Time: e.time.UnixMilli(), State: e.state, envelopeJSON: showEnvelope(c, d),
		Body: showBody(c, d.Body, &d.Params), Timeout: d.Timeout.Milliseconds(), RetryDelayExpr: d.RetryDelay,
		CallbackHeaders:        showCallbackHeaders(c, d.Callback, d.QStash.Redact),
		FailureCallbackHeaders: showCallbackHeaders(c, d.FailureCallback, d.QStash.Redact),
	}
	v.URL = c.Caller.ShowURL(e.url)
	if !e.next.IsZero() {
		v.NextDeliveryTime = e.next.UnixMilli()
	}
	if e.attempt == 0 {
		return v
	}
	a := &d.Attempts[e.attempt-1]
	v.Error, v.ResponseStatus = c.Caller.ShowText(a.Error, a.URL), a.HTTPStatus
	v.ResponseHeaders, v.ResponseBody = showResponse(c, a)
	v.ResponseHeader = v.ResponseHeaders
	return v
}

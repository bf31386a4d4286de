package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

type deliveryView struct {
	Status   string    `json:"status"`
	Target   string    `json:"target"`
	Next     time.Time `json:"next_attempt_at"`
	Attempts []struct {
		Status int    `json:"http_status"`
		Error  string `json:"error"`
		Target string `json:"target"` // if it is not the delivery's
		Manual bool   `json:"manual"`

		Next time.Time `json:"next_attempt_at"`
	} `json:"attempts"`
	Callback        callbackView `json:"callback"`
	FailureCallback callbackView `json:"failure_callback"`
}

type listedDelivery struct {
	ID       string `json:"queue_id"`
	Target   string `json:"target"`
	Status   string `json:"status"`
	Attempts int    `json:"attempts"`
}

type endpointView struct {
	Disabled bool `json:"disabled"`
}

// A progressView is an item of an endpoint's messages, or of a message's endpoints.
type progressView struct {
	ID     string    `json:"id"`
	Status string    `json:"statusText"`
	Next   time.Time `json:"nextAttempt"`
	Reason string    `json:"waitingFor"`
}

type attemptView struct {
	MessageID  string `json:"msgId"`
	EndpointID string `json:"endpointId"`
	URL        string `json:"url"`
	Status     string `json:"statusText"`
	HTTPStatus int    `json:"responseStatusCode"`
	Trigger    int    `json:"triggerType"`
	Response   string `json:"response"`
}

type statsView struct {
	Success int `json:"success"`
	Pending int `json:"pending"`
	Sending int `json:"sending"`
	Fail    int `json:"fail"`
}

type jobView struct {
	Status string `json:"status"`
	Done   int    `json:"done"`
}

// checkViews compares every view with the ledger. To save time, it reads the views of a single
// delivery or message only if the ledger has changed for it, or if all is set.
func (w *world) checkViews(all bool) {
	w.checkErrors(w.server)
	changed := make(map[*message]bool)
	for _, d := range w.entries {
		if summary := fmt.Sprint(d.status(), len(d.attempts), d.cancels, d.skips, d.resends); all || summary != d.checked {
			d.checked, changed[d.message] = summary, true
			w.checkDelivery(d)
		}
	}
	w.checkLists()
	for _, m := range w.messages {
		if all || changed[m] {
			w.checkMessage(m)
		}
	}
	for _, e := range w.endpoints {
		if !e.deleted {
			w.checkEndpoint(e)
		}
	}
	w.checkQueue()
	w.checkSchedule()
	w.checkPendingCount()
	w.checkWebhooks()
	w.checkConditions()
}

func (w *world) checkErrors(s *server) {
	if logged := s.errors.except(w.causedErrors); logged != "" {
		w.logf("%s", logged) // not in the failure, whose text must repeat
		w.failf("the server logged an error without a cause, or an unset time")
	}
}

// compare fails unless a view has exactly the wanted lines, in any order.
func (w *world) compare(view string, got, want []string) {
	surplus := make(map[string]int)
	for _, line := range got {
		surplus[line]++
	}
	for _, line := range want {
		surplus[line]--
	}
	var differences []string
	for line, n := range surplus {
		if n != 0 {
			differences = append(differences, strings.NewReplacer(w.names...).Replace(fmt.Sprintf("%+d × %s", n, line)))
		}
	}
	if slices.Sort(differences); len(differences) > 0 {
		w.failf("%s differs from the ledger:\n%s", view, strings.Join(differences, "\n"))
	}
}

// lines describes the deliveries that match.
func (w *world) lines(matches func(*entry) bool, describe func(*entry) string) (lines []string) {
	for _, d := range w.entries {
		if matches(d) {
			lines = append(lines, describe(d))
		}
	}
	return lines
}

func (w *world) checkDelivery(d *entry) {
	got := get[deliveryView](w, d.path())
	if got.Status != d.status() || len(got.Attempts) != len(d.attempts) {
		w.failf("%s is %s with the attempts %+v, want %s with %+v", d.name, got.Status, got.Attempts, d.status(), d.attempts)
	}
	for i, a := range got.Attempts {
		want := d.attempts[i]
		if a.Status != want.status || !strings.Contains(a.Error, want.cause) || want.succeeded() != (a.Error == "") ||
			a.Manual != want.manual || want.status != 0 && cmp.Or(a.Target, got.Target) != want.url {
			w.failf("attempt %d of %s is %+v, want %+v", i+1, d.name, a, want)
		}
	}
	if !d.pending() && !got.Next.IsZero() {
		w.failf("%s is %s, but has a next_attempt_at", d.name, d.final)
	}
	w.checkCallbacks(d, &got)
	d.shownNext = got.Next
	switch {
	case !d.planned || d.resends > 0 || w.isAhead():
	case time.Until(got.Next) > maxDelay:
		w.failf("the next attempt of %s is later than its policy allows", d.name)
	case d.due.IsZero():
		d.due = got.Next
	case !got.Next.Equal(d.due) && got.Next.After(time.Now()):
		w.failf("the planned attempt of %s has moved", d.name)
	}
}

// checkLists checks the lists of /v1. It sets w.pendingWebhooks.
func (w *world) checkLists() {
	check := func(path string, matches func(*entry) bool) (webhooks int) {
		var got []string
		for _, d := range list[listedDelivery](w, path) {
			if strings.Contains(d.Target, operationalHost) {
				webhooks++
			} else {
				got = append(got, fmt.Sprint(d.ID, " ", d.Status, " after ", d.Attempts))
			}
		}
		w.compare(path, got, w.lines(matches, func(d *entry) string { return fmt.Sprint(d.id, " ", d.status(), " after ", len(d.attempts)) }))
		return webhooks
	}
	check("/v1/deliveries?", func(*entry) bool { return true })
	check("/v1/dead-letters?", (*entry).dead)
	for _, status := range []string{queued, retrying, delivered, rejected, deadLetter, canceled} {
		switch n := check("/v1/deliveries?status="+status+"&", func(d *entry) bool { return d.status() == status }); {
		case status == queued:
			w.pendingWebhooks = n
		case status != delivered && n > 0:
			w.failf("%d operational webhooks are %s", n, status)
		}
	}
}

func (w *world) checkPendingCount() {
	want := w.pendingWebhooks
	for _, d := range w.entries {
		if d.pending() {
			want++
		}
	}
	var metrics strings.Builder
	w.server.engine.WriteMetrics(&metrics) // all of /metrics would double the test's time
	_, rest, _ := strings.Cut(metrics.String(), "\nharepost_deliveries_pending ")
	metric, _, _ := strings.Cut(rest, "\n")
	if stats := get[statsView](w, "/v1/stats"); metric != strconv.Itoa(want) || stats.Pending != want {
		w.failf("harepost_deliveries_pending is %s and /v1/stats has %d, want %d", metric, stats.Pending, want)
	}
}

// describeProgress also checks the next attempt: /v1 shows the same, and a late one has a reason.
func (w *world) describeProgress(p progressView, d *entry) string {
	switch now := w.server.engine.Now(); {
	case d == nil || !d.pending():
	case !d.shownNext.IsZero() && p.Next.Sub(d.shownNext).Abs() >= time.Second:
		w.failf("nextAttempt of %s differs from its next_attempt_at", d.name)
	case d.resends > 0 && p.Next.After(now):
		w.failf("the resend of %s is not due", d.name)
	case p.Next.Sub(now) > maxDelay:
		w.failf("the next attempt of %s is later than its policy allows", d.name)
	case p.Next.Before(now) && d.inFlight == nil && p.Reason == "":
		w.failf("%s is due, but neither in flight nor waiting for anything", d.name)
	}
	return fmt.Sprint(p.ID, " ", p.Status, " with a next attempt: ", !p.Next.IsZero())
}

func (w *world) checkMessage(m *message) {
	ofMessage := func(d *entry) bool { return d.message == m }
	var got []string
	for _, p := range list[progressView](w, m.path()+"/endpoint?") {
		got = append(got, w.describeProgress(p, w.byID[deliveryID(m, &endpoint{id: p.ID})]))
	}
	w.compare(m.name+"/endpoint", got, w.lines(ofMessage, func(d *entry) string {
		// On this route, only the next attempt tells "sending" from "fail".
		return fmt.Sprint(d.endpoint.id, " ", strings.Replace(d.progress(), "sending", "fail", 1), " with a next attempt: ", d.pending())
	}))
	w.checkAttempts(app+"/attempt/msg/"+m.id+"?", ofMessage)
}

func (w *world) checkEndpoint(e *endpoint) {
	if got := get[endpointView](w, e.path()); got.Disabled != e.disabled {
		w.failf("%s: disabled is %t, want %t", e.name, got.Disabled, e.disabled)
	}
	check := func(query string, matches func(*entry) bool) {
		var got []string
		for _, p := range list[progressView](w, e.path()+"/msg?with_content=false&"+query) {
			got = append(got, w.describeProgress(p, w.byID[deliveryID(&message{id: p.ID}, e)]))
		}
		w.compare(e.name+"/msg?"+query, got, w.lines(
			func(d *entry) bool { return d.endpoint == e && matches(d) },
			func(d *entry) string {
				return fmt.Sprint(d.message.id, " ", d.progress(), " with a next attempt: ", d.pending())
			}))
	}
	check("", func(*entry) bool { return true })
	for number, name := range progressNames {
		check(fmt.Sprint("status=", number, "&"), func(d *entry) bool { return d.progress() == name })
	}
	w.checkAttempts(app+"/attempt/endpoint/"+e.id+"?", func(d *entry) bool { return d.endpoint == e })
	if !w.misdated { // their period ends now
		w.checkStats(e)
	}
	if e.streak.last.Sub(e.streak.first) >= reportFailuresAfter && e.reportedAt.Before(e.failingSince) && !e.disabled && w.pendingWebhooks == 0 {
		w.failf("%s has failed for %v without an operational webhook", e.name, reportFailuresAfter)
	}
}

// checkAttempts checks a list of attempts under /api/v1.
func (w *world) checkAttempts(path string, matches func(*entry) bool) {
	const format = "%s@%s: %s %d, manual: %t, at %s"
	var got, want []string
	for _, a := range list[attemptView](w, path) {
		if a.HTTPStatus == 0 && a.Response == "" {
			w.failf("an attempt of %s@%s has neither a response nor a reason", a.MessageID, a.EndpointID)
		}
		if a.HTTPStatus == 0 {
			a.URL = "no response"
		}
		got = append(got, fmt.Sprintf(format, a.MessageID, a.EndpointID, a.Status, a.HTTPStatus, a.Trigger == 1, a.URL))
	}
	for _, d := range w.entries {
		if !matches(d) {
			continue
		}
		marks := slices.Concat(slices.Repeat([]attempt{{cause: canceled, final: canceled}}, d.cancels), slices.Repeat([]attempt{{cause: "skipped"}}, d.skips))
		for _, a := range slices.Concat(d.attempts, marks) {
			status := map[bool]string{true: "success", false: "fail"}[a.succeeded()]
			if a.final == canceled {
				status = canceled
			}
			if a.status == 0 {
				a.url = "no response"
			}
			want = append(want, fmt.Sprintf(format, d.message.id, d.endpoint.id, status, a.status, a.manual, a.url))
		}
	}
	w.compare(path, got, want)
}

// checkStats checks an endpoint's statistics. Success and fail count attempts, the others messages.
func (w *world) checkStats(e *endpoint) {
	var want statsView
	for _, d := range w.entries {
		if d.endpoint != e {
			continue
		}
		for _, a := range d.attempts {
			if a.succeeded() {
				want.Success++
			} else if !a.unsent {
				want.Fail++
			}
		}
		switch d.progress() {
		case "pending":
			want.Pending++
		case "sending":
			want.Sending++
		}
	}
	if got := get[statsView](w, e.path()+"/stats"); got != want {
		w.failf("the stats of %s are %+v, want %+v", e.name, got, want)
	}
}

// checkWebhooks checks the operational webhooks. Each that is due has arrived or is pending, and
// each that has arrived has a cause.
func (w *world) checkWebhooks() {
	pending, missing := w.pendingWebhooks, make(map[webhook]int)
	for _, e := range w.endpoints {
		for eventType, n := range e.webhooks {
			missing[webhook{eventType, e.id, ""}] = n
		}
	}
	for _, d := range w.entries {
		if d.exhausted > 0 {
			missing[webhook{"message.attempt.exhausted", d.endpoint.id, d.message.id}] = d.exhausted
		}
	}
	for hook, n := range w.webhooks {
		d := w.byID[deliveryID(&message{id: hook.messageID}, &endpoint{id: hook.endpointID})]
		switch {
		case hook.eventType == "message.attempt.failing" && d != nil && d.everFailed:
		case hook.eventType == "message.attempt.recovered" && d != nil && d.everSucceeded:
		case missing[hook] < n:
			w.failf("the operational webhook %v arrived %d times, want %d", hook, n, missing[hook])
		default:
			missing[hook] -= n
		}
	}
	maps.DeleteFunc(missing, func(_ webhook, n int) bool { pending -= n; return n == 0 })
	if pending < 0 {
		w.failf("operational webhooks are missing among %v", missing)
	}
}

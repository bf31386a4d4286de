package qstash

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/internal/weburl"
)

// readHeader reads one header of a message, whose name is in canonical case. name and value
// must stay valid until Release.
func (d *draft) readHeader(name, value []byte) (err error) {
	option, ours := bytes.CutPrefix(name, []byte(optionPrefix))
	if !ours {
		if string(name) == "Content-Type" {
			d.contentType = value
		} else if d.Item > 0 { // only a request has headers for other purposes
			err = problem.Refused("header "+problem.Quote(name), "it would not be sent; remove it, or begin its name with Upstash-Forward-")
		}
		return err
	}
	if forwarded, ok := bytes.CutPrefix(option, []byte("Forward-")); ok {
		return d.forward(forwarded, value)
	}
	if bytes.HasPrefix(option, []byte("Workflow-")) {
		return errWorkflowHeader
	}
	if found, err := d.readCallbackHeader(name, value); found {
		return err
	}
	if len(value) == 0 {
		return nil
	}
	s := &d.Send
	switch string(option) {
	case "Method":
		err = d.SetMethod("Upstash-Method", upper(value))
	case "Timeout":
		s.Policy.Timeout, err = d.api.readTimeout("Upstash-Timeout", value)
	case "Retries":
		s.Policy.MaxAttempts, err = readAttempts("Upstash-Retries", value)
	case "Retry-Delay":
		s.RetryDelay = d.Keep(value)
		err = sendreq.CheckRetryDelay("Upstash-Retry-Delay", s.RetryDelay)
	case "Delay":
		d.delay, err = readDuration("Upstash-Delay", value, 0, d.api.Sends.MaxDelay)
	case "Not-Before":
		d.notBefore, err = d.api.readNotBefore(value)
	case "Label":
		err = d.readLabels(value)
	case "Deduplication-Id":
		err = d.SetIdempotencyKey("Upstash-Deduplication-Id", value)
	case "Content-Based-Deduplication":
		s.DeduplicateContent, err = readBool("Upstash-Content-Based-Deduplication", value)
	case "Hide-Headers":
		s.QStash.HideHeaders, err = readBool("Upstash-Hide-Headers", value)
	case "Flow-Control-Key":
		err = d.readFlowKey(value)
	case "Flow-Control-Value":
		err = d.readFlowValue(value)
	case "Redact-Fields":
		s.QStash.Redact = d.Keep(value)
		err = view.CheckRedaction(s.QStash.Redact)
	case "Cron", "Queue-Name":
		if !d.scheduled {
			err = problem.Refused(string(name), "it is a header of POST /v2/schedules/{destination}; a queue takes a message at POST /v2/enqueue/{queue}/{destination}")
		}
	default:
		if !isPassive(option) {
			err = unknownHeader(name)
		}
	}
	return err
}

// upper returns text in upper case, without allocating if it is.
func upper(text []byte) []byte {
	if bytes.ContainsFunc(text, func(r rune) bool { return r >= 'a' }) {
		return bytes.ToUpper(text)
	}
	return text
}

// forward adds a header for the destination. /v2 has no warnings, so it refuses credentials that
// /v1 would drop.
func (d *draft) forward(name, value []byte) error {
	if weburl.IsCredential(string(name)) && !d.api.Engine.Accounts().IsTrusted(d.call.Account) {
		return &problem.Problem{
			Status:  fasthttp.StatusForbidden,
			Message: "only a trusted account can forward the header " + string(name),
			Detail:  "remove it and verify Upstash-Signature instead, or " + sendreq.TrustAdvice,
		}
	}
	return d.AddHeader("forwarded headers", name, value)
}

func (a *API) readTimeout(field string, value []byte) (time.Duration, error) {
	timeout, err := readDuration(field, value, time.Second, a.Sends.JobTimeoutLimit())
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		p.Detail += "; the server's --max-timeout sets the limit"
	}
	return timeout, err
}

func readBool(field string, value []byte) (bool, error) {
	on, err := strconv.ParseBool(string(value))
	if err != nil {
		return false, problem.Invalid(field, problem.Quote(value), "true or false")
	}
	return on, nil
}

// readAttempts reads a number of retries, and returns the number of attempts.
func readAttempts(field string, value []byte) (int, error) {
	n, err := strconv.Atoi(string(value))
	if err != nil || n < 0 || n >= sendreq.MaxAttempts {
		return 0, problem.Invalid(field, problem.Quote(value), "a whole number from 0 to "+strconv.Itoa(sendreq.MaxAttempts-1))
	}
	return n + 1, nil
}

// readNotBefore reads Unix seconds, which may have a fraction.
func (a *API) readNotBefore(value []byte) (time.Time, error) {
	seconds, err := strconv.ParseFloat(string(value), 64)
	if latest := a.Engine.Now().Add(a.Sends.MaxDelay); err != nil || !(seconds >= 0 && seconds <= float64(latest.Unix())) {
		return time.Time{}, problem.Invalid("Upstash-Not-Before", problem.Quote(value),
			"a Unix time in seconds, at most "+formatDuration(a.Sends.MaxDelay)+" ahead")
	}
	return time.UnixMilli(int64(math.Round(seconds * 1000))), nil
}

func (d *draft) readLabels(value []byte) error {
	for label := range bytes.SplitSeq(value, []byte(",")) {
		if label = bytes.TrimSpace(label); len(label) == 0 {
			continue
		}
		if err := d.AddLabel("Upstash-Label", label); err != nil {
			return err
		}
	}
	return nil
}

package sendreq

import (
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

const changeFields = "target, replace_prefix, headers, delivery, delay_ms, not_before, keep_retries, expires_at and replay"

// A changeRequest decodes a change. It reads the fields that a send has too by the rules of a send.
type changeRequest struct {
	*Request
	change engine.Change

	from, to  []byte
	hasPrefix bool
	hasTime   bool
	isJob     bool
}

// ReadChange decodes and validates a change to an account's deliveries. The result may alias body.
// An unknown field is an error, because the caller would believe that it was changed.
// isJob lets the timeout reach JobTimeoutLimit. oldTarget is empty for several deliveries.
func (p *Parser) ReadChange(account engine.AccountID, body []byte, isJob bool, oldTarget string, now time.Time) (engine.Change, jsondec.Warnings, error) {
	r := changeRequest{Request: p.Acquire(account, body), isJob: isJob}
	defer r.Release()
	r.refusesPastDelay, r.StoredURLs = true, []string{oldTarget}
	r.change = engine.Change{MaxURLChars: p.Targets.MaxChars, MaxHeaders: p.Headers, MaxHeaderBytes: p.HeadersBytes}
	err := r.ReadBody(r.readChangeField)
	if err == nil {
		err = r.finishChange(now)
	}
	_, warnings := r.Detach()
	return r.change, warnings, err
}

func (r *changeRequest) readChangeField(name []byte) (err error) {
	c := &r.change
	switch string(name) {
	case "target":
		return r.readField(name)
	case "replace_prefix":
		r.hasPrefix = r.Peek() != 'n'
		return r.ReadObject("replace_prefix", r.readPrefixField)
	case "headers":
		return r.ReadObject("headers", r.readChangedHeader)
	case "delivery":
		return r.ReadObject("delivery", r.readChangedPolicyField)
	case "delay_ms", "not_before":
		r.hasTime = r.hasTime || r.Peek() != 'n'
		return r.readField(name)
	case "expires_at": // null removes it
		c.SetsExpiry = true
		return r.readField(name)
	case "keep_retries":
		c.KeepRetries, _, err = r.ReadBool("keep_retries")
		r.hasTime = r.hasTime || c.KeepRetries
		return err
	case "replay":
		c.Replay, _, err = r.ReadBool("replay")
		return err
	}
	return r.skipMark(name, "a change has the fields "+changeFields)
}

// skipMark refuses an unknown field, unless it is a serializer's mark.
func (r *changeRequest) skipMark(name []byte, detail string) error {
	if jsondec.IsMark(string(name)) {
		_, err := r.Value()
		return err
	}
	return &problem.Problem{Status: fasthttp.StatusBadRequest, Message: "unknown field " + problem.Quote(name), Detail: detail}
}

func (r *changeRequest) readPrefixField(name []byte) (err error) {
	switch string(name) {
	case "from":
		r.from, _, err = r.ReadString("replace_prefix.from")
	case "to":
		r.to, _, err = r.ReadString("replace_prefix.to")
	default:
		err = r.skipMark(name, "replace_prefix has the fields from and to")
	}
	return err
}

// readChangedHeader reads one member of headers. null removes the header.
func (r *changeRequest) readChangedHeader(name []byte) error {
	value, given, err := r.headerValue("headers", name)
	switch removed := &r.change.RemoveHeaders; {
	case err != nil || jsondec.IsMark(string(name)):
		return err
	case given:
		return r.addHeader("headers", alias(name), alias(value))
	case len(*removed) == r.parser.Headers:
		return problem.Refused("headers", "more than "+strconv.Itoa(r.parser.Headers)+" of them are removed")
	default:
		*removed = append(*removed, alias(name))
		return nil
	}
}

func (r *changeRequest) readChangedPolicyField(name []byte) error {
	switch string(name) {
	case "max_attempts", "backoff", "base_delay_ms", "max_delay_ms", "jitter", "timeout_ms", "respect_retry_after", "retry_on":
		if r.Peek() != 'n' {
			r.change.PolicyFields = append(r.change.PolicyFields, string(name))
		}
		if string(name) == "timeout_ms" && r.isJob {
			return r.readMillis("delivery.timeout_ms", &r.Send.Policy.Timeout, minTimeout, r.parser.JobTimeoutLimit().Milliseconds())
		}
		return r.readPolicyField(name)
	}
	return r.skipMark(name, "delivery has the fields max_attempts, backoff, base_delay_ms, max_delay_ms, jitter, timeout_ms, respect_retry_after and retry_on")
}

// finishChange checks the fields that depend on each other.
func (r *changeRequest) finishChange(now time.Time) error {
	if err := r.setNewTarget(); err != nil {
		return err
	}
	if err := r.setSchedule(now); err != nil {
		return err
	}
	c := &r.change
	r.dropSignatureHeaders() // the delivery may be signed
	c.SetHeaders, c.Policy, c.ExpiresAt = r.Send.Headers, r.Send.Policy, r.Send.ExpiresAt
	if c.NextAttemptAt = r.Send.NotBefore; r.hasTime && c.NextAttemptAt.IsZero() {
		c.NextAttemptAt = now
	}
	if c.KeepRetries && c.NextAttemptAt.After(now) {
		return problem.Refused("keep_retries", "it makes an attempt now; leave out delay_ms and not_before")
	}
	if !r.hasTime && !c.ChangesSend() {
		return &problem.Problem{
			Status: fasthttp.StatusBadRequest, Message: "nothing to change",
			Detail: "give a new target, a header that is forwarded, a field of delivery, a time or expires_at",
		}
	}
	return nil
}

// setNewTarget parses target or replace_prefix.
func (r *changeRequest) setNewTarget() (err error) {
	c := &r.change
	switch {
	case r.hasTarget && r.hasPrefix:
		return problem.Refused("replace_prefix", "there is a target beside it; give one of them")
	case r.hasTarget && hasMaskedUser(alias(r.target)) && weburl.Unmask(alias(r.target), r.StoredURLs...) == r.StoredURLs[0]:
		return nil // it is written back
	case r.hasTarget:
		c.Target, err = r.parseNewTarget("target", alias(r.target))
		return err
	case !r.hasPrefix:
		return nil
	case len(r.from) == 0 || len(r.to) == 0:
		return problem.Refused("replace_prefix", `it needs from and to, such as "https://old.example.com" and "https://new.example.com"`)
	}
	// The old prefix may be one that the account could not send to today.
	if c.From, _, err = r.parser.TrustedTargets.ParseWithCredentials(alias(r.from)); err != nil {
		return problem.Refused("replace_prefix.from", err.Error())
	}
	if c.Target, err = r.parseNewTarget("replace_prefix.to", alias(r.to)); err != nil {
		return err
	}
	if strings.Contains(c.From.URI+c.Target.URI, "?") {
		return problem.Refused("replace_prefix", "from or to has a query; each delivery keeps its own, so end both before the ?")
	}
	return nil
}

// parseNewTarget is SetTarget for a URL that the caller may have copied from a delivery.
func (r *changeRequest) parseNewTarget(field, raw string) (engine.Target, error) {
	if hasMaskedUser(raw) {
		return engine.Target{}, problem.Refused(field, ErrMaskedUser.Error())
	}
	err := r.SetTarget(field, raw)
	return r.Send.Target, err
}

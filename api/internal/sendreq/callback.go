package sendreq

import (
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// readCallback reads the object in a field of a send; null gives nil. Its fields are read as if they
// were a send's, and so have the same rules, limits and defaults.
func (r *Request) readCallback(field string) (*engine.Callback, error) {
	if r.Peek() == 'n' {
		_, err := r.Value()
		return nil, err
	}
	if r.Peek() != '{' {
		return nil, r.Refuse(field, `an object such as {"target":"https://your-app.com/done"}`)
	}
	outer := r.sendFields
	defer func() { r.sendFields = outer }()
	r.sendFields = sendFields{prefix: field + ".", isCamelCase: outer.isCamelCase, refusesPastDelay: outer.refusesPastDelay}
	r.setDefaults()
	err := r.readFields(field, callbackSpellings, func(name []byte) (err error) {
		switch string(name) {
		case "target", "method", "headers", "delivery", "retry_delay", "delay_ms":
			return r.readField(name)
		case "each_attempt":
			if r.eachAttempt, _, err = r.ReadBool(r.path("each_attempt")); r.eachAttempt && field != "callback" {
				err = problem.Refused(r.path("each_attempt"), "a failure callback reports only the last attempt; set it in callback")
			}
		case "callback", "failure_callback":
			err = problem.Refused(r.path(string(name)), "a callback cannot have a callback")
		default:
			err = r.SkipUnknown(r.prefix, name, r.known)
		}
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case !r.hasTarget:
		return nil, problem.Invalid(r.path("target"), "missing", "an https URL")
	}
	if err := r.SetTarget(r.path("target"), alias(r.target)); err != nil {
		return nil, err
	}
	r.dropSignatureHeaders()
	r.finishPolicy()
	if r.Send.Method == "GET" {
		r.Warn(field + " has no body: a GET is sent without one")
	}
	return CallbackOf(&r.Send, r.delay, r.eachAttempt), nil
}

// CallbackOf returns the callback that is sent like s. It shares the headers of s.
func CallbackOf(s *engine.Send, delay time.Duration, eachAttempt bool) *engine.Callback {
	return &engine.Callback{
		Target: s.Target, Method: s.Method, Headers: s.Headers, Policy: s.Policy, RetryDelay: s.RetryDelay,
		Delay: delay, EachAttempt: eachAttempt,
	}
}

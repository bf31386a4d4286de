package sendreq

import (
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/tracing"
)

// readTraceparent only warns of a wrong value. A broken trace must not lose a webhook, and earlier
// releases accept any value of this field.
func (r *Request) readTraceparent() error {
	v, err := r.Value()
	if err != nil || v.Kind() == 'n' {
		return err
	}
	if v.Kind() == '"' {
		v = r.Unquote(v)
	}
	if tracing.Parse(alias(v)).IsValid() {
		r.Send.Traceparent = alias(v)
	} else if len(v) > 0 {
		r.Warn("traceparent " + problem.Quote(v) + " was ignored: it must be like 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01, with ids that are not zero")
	}
	return nil
}

package jsondec

import (
	"errors"
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/pasted"
)

// ParseTime reads the time in a field or parameter of /v1. It must have a zone.
func ParseTime(field, text string) (time.Time, error) {
	t, err := pasted.Time(text, nil)
	if err == nil {
		return t, nil
	}
	p := problem.Invalid(field, problem.Quote([]byte(text)), "an RFC 3339 date such as 2026-06-10T14:22:10Z")
	if !errors.Is(err, pasted.ErrNoTime) {
		p.Detail += ", but " + err.Error()
	}
	return t, p
}

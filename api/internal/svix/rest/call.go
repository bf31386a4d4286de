// Package rest holds the conventions that all handlers under /api/v1 share: routes, permissions,
// validation, lists and the two shapes of errors.
//
// A handler reads its fields and parameters, and then checks Call.Err once. The readers return
// zero values for bad input and record the error, so one response reports every invalid field.
// Call.Err also refuses each field of the body that was neither read nor accepted, so a handler must
// call it after its last field, and before it changes anything.
//
// Its tests are in cmd/harepost/internal/svixtest.
package rest

import (
	"errors"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine/fanout"
)

// A Call adds this dialect's permissions and validation to a web.Call.
type Call struct {
	*web.Call
	Grant
	Now       time.Time // by the engine's clock
	HTTPSOnly bool      // endpoints must use https

	// App is the application of the path, unless the route has the flag OwnLookup. It is read-only.
	App *fanout.App

	// Idempotency identifies the request if it is a POST with an Idempotency-Key, and is nil
	// otherwise.
	Idempotency *[16]byte
	BodyDigest  *[web.DigestBytes]byte // see web.Repeatable

	// ResponseStored means that the handler's command included the response, or that none needs to be
	// stored; see CreatedReply.
	ResponseStored bool

	// Backward means that the client continues the list with prevIterator; see WritePage.
	Backward bool

	emptyPage  bool           // the request has limit=0
	body       *fields.Object // nil until it is parsed
	splitting  *splitList     // while BatchBody parses the body
	failure    *Error         // takes precedence over violations
	violations []Violation
}

// maxViolations bounds the size of a 422.
const maxViolations = 16

// Err returns the errors in the fields and parameters that have been read, followed by one for each
// unknown field of the body, or nil.
func (c *Call) Err() error {
	if c.failure != nil {
		return c.failure
	}
	violations := slices.Clip(c.violations)
	if c.body != nil {
		violations = appendUnknown(violations, c.body)
	}
	if len(violations) == 0 {
		return nil
	}
	return &Error{Status: fasthttp.StatusUnprocessableEntity, Violations: violations}
}

// RefuseUnknown records the unknown fields of a nested object that has been read. They then follow that
// object's other errors, instead of those of the whole body.
func (c *Call) RefuseUnknown(o *fields.Object) {
	c.violations = appendUnknown(c.violations, o)
	o.AcceptIf(func([]byte) bool { return true })
}

func appendUnknown(violations []Violation, o *fields.Object) []Violation {
	for f := range o.Unknown() {
		if len(violations) == maxViolations {
			break
		}
		violations = append(violations, UnknownField(f, f.Advice()).Violations...)
	}
	return violations
}

func (c *Call) addViolation(kind, message string, location ...string) {
	if len(c.violations) < maxViolations {
		c.violations = append(c.violations, Violation{Location: location, Message: message, Type: kind})
	}
}

// Sees reports whether the caller may know of an event type.
func (c *Call) Sees(t *fanout.EventType) bool {
	return !c.ByCustomer() || t.FeatureFlag == "" || slices.ContainsFunc(t.FeatureFlags(), func(flag string) bool {
		return slices.Contains(c.FeatureFlags, flag)
	})
}

// EventType returns an event type. It returns ErrNoEventType alike for a missing type and for one that
// the caller does not see, so that a hidden type stays hidden.
func (c *Call) EventType(name string) (fanout.EventType, error) {
	t, err := c.Engine.Catalog().EventType(c.Context, c.Account, name)
	if errors.Is(err, fanout.ErrNotFound) || err == nil && !c.Sees(&t) {
		return fanout.EventType{}, ErrNoEventType
	}
	return t, err
}

// Package rest holds the conventions that all handlers under /api/v1 share: routes, permissions,
// validation, lists and the two shapes of errors.
//
// A handler reads its fields and parameters, and then checks Call.Err once. The readers return
// zero values for bad input and record the error, so one response reports every invalid field.
package rest

import (
	"context"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/targeturl"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// Env is the part of a Call that is the same for all requests.
type Env struct {
	Engine  *engine.Engine
	Context context.Context // for engine calls

	HTTPSOnly      bool             // endpoints must use https
	Targets        *targeturl.Rules // for the URLs of ordinary accounts
	TrustedTargets *targeturl.Rules // for those of trusted accounts
}

// A Call is a routed and authorized request. It is valid until the handler returns.
type Call struct {
	*Env
	Grant
	HTTP   *fasthttp.RequestCtx
	Params Params
	Now    time.Time // by the engine's clock

	// App is the application of the path, unless the route has the flag OwnLookup. It is read-only.
	App *fanout.App

	// Idempotency identifies the request if it is a POST with an Idempotency-Key, and is nil
	// otherwise.
	Idempotency *[16]byte

	// ResponseStored means that the handler's command included the response; see CreatedReply.
	ResponseStored bool

	// Reads means that the response may rest on this node's state alone, so the node must still be
	// the leader afterwards. Otherwise the request is repeated. It is set for every GET.
	Reads bool

	// Backward means that the client continues the list with prevIterator; see WritePage.
	Backward bool

	failure    *Error // takes precedence over violations
	violations []Violation
}

// Params are the decoded parameters of a path.
type Params struct {
	App      string // {app}
	Endpoint string // {endpoint}
	Message  string // {msg}
	Attempt  string // {attempt}
	Task     string // {task}
	Name     string // {name}
}

// maxViolations bounds the size of a 422.
const maxViolations = 16

// Err returns the errors in the fields and parameters that have been read, or nil.
func (c *Call) Err() error {
	switch {
	case c.failure != nil:
		return c.failure
	case len(c.violations) > 0:
		return &Error{Status: fasthttp.StatusUnprocessableEntity, Violations: c.violations}
	}
	return nil
}

func (c *Call) addViolation(kind, message string, location ...string) {
	if len(c.violations) < maxViolations {
		c.violations = append(c.violations, Violation{Location: location, Message: message, Type: kind})
	}
}

// Sees reports whether the caller may know of an event type.
func (c *Call) Sees(t *fanout.EventType) bool {
	return !c.ByCustomer() || t.FeatureFlag == "" || slices.Contains(c.FeatureFlags, t.FeatureFlag)
}

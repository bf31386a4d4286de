package endpoints

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/weburl"
)

// scriptOf returns a copy of an endpoint's script, which may be zero.
func scriptOf(e *fanout.Endpoint) script.Script {
	if e.Script == nil {
		return script.Script{}
	}
	return *e.Script
}

// sameScript reports whether two scripts do the same, whatever their authors.
func sameScript(a, b script.Script) bool {
	return a.Code == b.Code && a.Enabled == b.Enabled && maps.Equal(a.Variables, b.Variables)
}

type transformationJSON struct {
	// null if there is none
	Code *string `json:"code" schema:"minLength: 10, maxLength: 51200"`
	// Attempts run it.
	Enabled bool `json:"enabled"`
	// What the script reads as webhook.env, of 16 KiB as JSON. A customer sees *** for the values that the sender has set.
	Variables map[string]string `json:"variables" schema:"type: [object, 'null'], additionalProperties: {type: string, maxLength: 16384}, maxProperties: 4096"`
	// When it was last changed
	UpdatedAt rest.Time `json:"updatedAt,omitzero"`
	// Present and true if code and variables are withheld, because the token has neither ManageTransformations nor ViewEndpointSecret
	Hidden      bool `json:"hidden,omitzero"`
	*authorJSON      // nil without a script
}

var shownScript = rest.Shown{Names: fields.NamesOf[transformationJSON]()}

func getTransformation(c *rest.Call, e *fanout.Endpoint) error {
	s := scriptAsSeen(c, e)
	v := transformationJSON{jsonenc.OrNull(s.Code), s.Enabled, s.Variables, rest.Time(s.UpdatedAt), false, nil}
	if e.Script != nil {
		v.authorJSON = showAuthor(s.Author())
	}
	if e.Script != nil && !c.MayReadScripts() {
		v.Code, v.Variables, v.Hidden = nil, nil, true
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

// readScript returns a function that applies the request's code, enabled and variables to a script.
func readScript(c *rest.Call, in *fields.Object) (apply func(*script.Script)) {
	codeField, variablesField, enabledField := in.Field("code"), in.Field("variables"), in.Field("enabled")
	code, enabled := strings.TrimPrefix(codeField.Text(), "\ufeff"), enabledField.Bool()
	if n := utf8.RuneCountInString(code); codeField.Given() && (n < script.MinCodeChars || n > script.MaxCodeChars) {
		codeField.Fail(fmt.Sprintf("must have %d to %d characters, not %d; null removes it", script.MinCodeChars, script.MaxCodeChars, n))
	}
	variables := map[string]string{}
	for name, value := range variablesField.Object().All() {
		variables[name] = value.NotNull().Text()
	}
	if n := len(jsonenc.Append(nil, variables)); n > script.MaxVariablesBytes {
		variablesField.Fail(fmt.Sprintf("has %d bytes as JSON; the limit is %d", n, script.MaxVariablesBytes))
	}
	if hidden := in.Peek("hidden"); hidden.Bool() && (codeField.IsNull() || variablesField.IsNull()) {
		hidden.Fail("marks code and variables as withheld, and their null would erase them: leave those out")
	}
	shownScript.Accept(in)
	setAuthors := readAuthor(c, in)
	return func(s *script.Script) {
		old := *s
		fields.Patch(in, &s.Code, code, "code")
		fields.Patch(in, &s.Variables, variables, "variables")
		setAuthors(&old, s)
		s.Enabled = s.Enabled && s.Code != ""
		if enabledField.Given() {
			s.Enabled = enabled
		}
	}
}

func patchTransformation(c *rest.Call) error {
	in := c.Body()
	apply := readScript(c, in)
	e, err := Find(c)
	if err := cmp.Or(c.Err(), err); err != nil {
		return err
	}
	given := scriptOf(&e)
	apply(&given)
	if given.Code != "" && (in.Has("code") || in.Field("enabled").Bool()) {
		err := c.Engine.Receivers().CheckScript(c.Context, e.App, given.Code)
		if failure, ok := errors.AsType[*script.Failure](err); ok {
			return rest.Invalid("cannot be run: "+failure.Error(), "body", "code")
		} else if err != nil {
			return explainPool(err)
		}
	}
	return changeHandling(c, func(e *fanout.Endpoint) error {
		old := scriptOf(e)
		s, err := changeScript(c, e, apply)
		switch {
		case err != nil:
			return err
		case s.Enabled && s.Code == "":
			return rest.Invalid("needs code: send it in the same request", "body", "enabled")
		case s.Code == "" && len(s.Variables) == 0:
			e.Script = nil
		case !sameScript(s, old):
			s.UpdatedAt, e.Script = c.Now.UTC().Truncate(time.Millisecond), &s
		case s.CodeBy != old.CodeBy || s.VariablesBy != old.VariablesBy:
			e.Script = &s
		}
		return nil
	})
}

// explainPool converts the errors that are not the fault of a script.
func explainPool(err error) error {
	switch {
	case errors.Is(err, script.ErrBusy):
		return &problem.Problem{Status: fasthttp.StatusServiceUnavailable, Message: err.Error() + ": try again", RetryAfter: time.Second}
	case errors.Is(err, script.ErrDisabled):
		return rest.BadRequest("transformations_disabled", err.Error())
	}
	return err
}

type transformedJSON struct {
	// Its URL, with a password masked
	URL string `json:"url" schema:"maxLength: 8192"`
	// Its method
	Method string `json:"method" schema:"enum: [POST, PUT, PATCH]"`
	// Its body
	Payload string `json:"payload" schema:"maxLength: 4194304"`
	// Nothing would be sent.
	Cancel bool `json:"cancel"`
	// The headers that the script has set
	Headers map[string]string `json:"headers" schema:"additionalProperties: {maxLength: 16384}, maxProperties: 64"`
	// The URL is not the endpoint's. A warning names the headers and credentials that it does not get.
	Moved bool `json:"moved"`
	// The lines from console.log
	Logs []string `json:"logs" schema:"items: {maxLength: 500}, maxItems: 50"`
	// What would be withheld from the request, or does not work as the script means it, and what to do
	Warnings []string `json:"warnings" schema:"items: {maxLength: 1000}, maxItems: 8"`
}

func simulateTransformation(c *rest.Call, e *fanout.Endpoint) error {
	in, s := c.Body(), scriptAsSeen(c, e)
	readScript(c, in)(&s)
	if s.Code == "" {
		in.Field("code").Required()
	}
	m, err := readSample(c, in)
	if err != nil {
		return err
	}
	out, err := c.Engine.Receivers().TryScript(c.Context, c.Account, e, &s, &m)
	if failure, ok := errors.AsType[*script.Failure](err); ok {
		return rest.BadRequest("transformation_failed", strings.Join(append([]string{failure.Error()}, failure.Logs...), "\n"))
	} else if err != nil {
		return explainPool(err)
	}
	if out.Cancel {
		out.Target, out.Method = e.Target, fasthttp.MethodPost
	}
	if out.Unchanged {
		out.Body = m.Payload
	}
	if out.UserInfo != "" {
		out.UserInfo = weburl.Masked
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, transformedJSON{
		c.Caller.ShowURL(joinURL(out.Target.URL, out.UserInfo)), out.Method, string(out.Body), out.Cancel, out.Headers, out.Moved, out.Logs, out.Warnings,
	})
}

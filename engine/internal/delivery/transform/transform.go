// Package transform turns a message into the request that its endpoint's script asks for. Attempts
// and previews both use it, so a preview fails exactly when an attempt would.
//
// Its tests are in cmd/harepost/internal/svixtest.
package transform

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/cespare/xxhash/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/targeturl"
	"github.com/harepost/harepost/internal/weburl"
)

// The limits of what a script returns.
const (
	maxHeaders      = 64
	maxHeadersBytes = 16 << 10
	maxURLChars     = 8 << 10

	maxWarnings, maxWarningBytes = 3, 300 // every attempt stores them
)

// A Transformer runs scripts. It is safe for concurrent use.
type Transformer struct {
	Pool    *script.Pool
	Metrics *meter.Metrics
	Covers  func(a account.ID, host string) bool // reports whether an account may send to a host
}

// An Input is a message at an endpoint.
type Input struct {
	Account  account.ID
	Endpoint *fanout.Endpoint
	Script   *script.Script
	Preview  bool

	EventType       string
	Payload, Params []byte
	Received        *provider.Request // nil unless an inbox has received the payload
}

// An Output is a valid request, unless Cancel is set.
type Output struct {
	script.Result
	Target delivery.Target
	Moved  bool // Target is not the endpoint's

	// These are set if Moved is.
	Chooser         credential.Party  // of Target
	Restricted      bool              // see transport.Request
	UserInfo        string            // the script's, or else the endpoint's if Target may get it
	EndpointHeaders []delivery.Header // those that Target may get
}

// OwnerOf returns an application's name for the scheduler, the transport and the pool of scripts.
func OwnerOf(app fanout.ID) uint64 { return max(xxhash.Sum64(app[:]), 1) }

var anyURL = &targeturl.Rules{Trusted: true, AllowsMask: true, MaxChars: maxURLChars}

// Apply runs the script. It has the errors of [script.Pool.Run].
func (t *Transformer) Apply(stop <-chan struct{}, in *Input) (out Output, err error) {
	ep := in.Endpoint
	job := script.Job{Owner: OwnerOf(ep.App), Code: in.Script.Code, Payload: in.Payload}
	if in.Received != nil && len(in.Payload) <= script.MaxPayloadBytes { // the pool refuses a larger one
		job.Payload = in.Received.Text(in.Payload)
	}
	if !in.Preview {
		job.Key = in.Account.String() + string(ep.ID[:])
	}
	if len(in.Params) == 0 {
		in.Params = []byte("{}")
	}
	job.Webhook, err = json.Marshal(struct {
		Method    string            `json:"method"`
		URL       string            `json:"url"`
		EventType string            `json:"eventType"`
		Headers   struct{}          `json:"headers"`
		Env       map[string]string `json:"env"`
		Params    jsontext.Value    `json:"transformationsParams"`
	}{Method: http.MethodPost, URL: ep.Target.URL, EventType: in.EventType, Env: in.Script.Variables, Params: in.Params},
		jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	if err != nil {
		return out, &script.Failure{Reason: "the message's transformationsParams are not valid JSON"}
	}
	out.Result, err = t.Pool.Run(stop, &job)
	out.limitWarnings(in.Script.Variables)
	if err == nil && !out.Cancel {
		if failure := cmp.Or(out.setMethod(), t.setTarget(&out, in), checkHeaders(out.Headers)); failure != nil {
			failure.Logs, err = out.Logs, failure
		} else if out.Moved {
			out.withhold(ep, in.Script.Author())
		}
	}
	if !in.Preview {
		t.Metrics.CountScript(out.Cancel, err)
		if failure, ok := errors.AsType[*script.Failure](err); ok {
			failure.Message = maskVariables(failure.Message, in.Script.Variables)
		}
	}
	return out, err
}

// minSecretBytes is the length from which a variable's value may be a secret.
const minSecretBytes = 8

// maskVariables removes their values from a text that is stored, and so outlasts them.
func maskVariables(text string, variables map[string]string) string {
	for _, value := range slices.SortedFunc(maps.Values(variables), func(a, b string) int { return len(b) - len(a) }) {
		if len(value) >= minSecretBytes {
			text = strings.ReplaceAll(text, value, weburl.Masked)
		}
	}
	return text
}

// limitWarnings makes a few short lines of the warnings from a script's process, which is not trusted.
func (out *Output) limitWarnings(variables map[string]string) {
	out.Warnings = out.Warnings[:min(len(out.Warnings), maxWarnings)]
	for i, text := range out.Warnings {
		text = maskVariables(text, variables)
		out.Warnings[i] = strings.Join(strings.Fields(strings.ToValidUTF8(text[:min(len(text), maxWarningBytes)], "")), " ")
	}
}

// invalid returns the failure for a request that breaks a rule. Every reader may see the rule, but not
// the value, which may come from the payload or the variables.
func invalid(rule, value string) *script.Failure {
	return &script.Failure{Reason: "the transformation returned an invalid request: " + rule, Message: value}
}

func (out *Output) setMethod() *script.Failure {
	out.Method = strings.ToUpper(cmp.Or(out.Method, http.MethodPost))
	if out.Method != http.MethodPost && out.Method != http.MethodPut && out.Method != http.MethodPatch {
		return invalid("method must be POST, PUT or PATCH", fmt.Sprintf("%.20q", out.Method))
	}
	return nil
}

func (t *Transformer) setTarget(out *Output, in *Input) *script.Failure {
	own := in.Endpoint.Target
	out.Target = own
	if out.URL == "" || out.URL == own.URL {
		return nil
	}
	target, userInfo, err := anyURL.ParseEndpoint(out.URL)
	switch {
	case err != nil:
		return invalid("url is not valid", err.Error())
	case target.Scheme != "https" && own.Scheme == "https":
		return invalid("url must use https, as the endpoint does", "")
	case !t.Covers(in.Account, target.Host):
		return invalid("url has a host outside the sender's verified domains", target.Host)
	}
	own.URL = target.URL
	if own != target || userInfo != "" { // another spelling is no change
		out.Target, out.UserInfo, out.Moved = target, userInfo, true
	}
	return nil
}

func checkHeaders(headers map[string]string) *script.Failure {
	size := 0
	for _, name := range slices.Sorted(maps.Keys(headers)) {
		size += len(name) + len(headers[name])
		if !httpguts.ValidHeaderFieldName(name) {
			return invalid("a header is not legal", fmt.Sprintf("%.60q: write its name with letters, digits and - only", name))
		}
		if !httpguts.ValidHeaderFieldValue(headers[name]) {
			return invalid("a header is not legal", fmt.Sprintf("%.60q: its value has a line break or another control character", name))
		}
		if weburl.IsReservedHeader(name) && !strings.EqualFold(name, "Content-Type") && !strings.EqualFold(name, "User-Agent") {
			return invalid("a header is reserved, so a script cannot set it", fmt.Sprintf("%.60s", name))
		}
	}
	if len(headers) > maxHeaders || size > maxHeadersBytes {
		return invalid(fmt.Sprintf("headers may have %d entries and %d bytes, not %d and %d", maxHeaders, maxHeadersBytes, len(headers), size), "")
	}
	return nil
}

// Package customer defines what the engine reports about applications and their endpoints: the names of
// the application and the endpoint that a destination belongs to, an endpoint's health, and the
// rankings for the last day.
//
// The package only declares these values. Package engine/internal/monitoring/customers computes them,
// and package api shows them.
package customer

import (
	"strings"

	"github.com/harepost/harepost/internal/weburl"
)

// A Customer names an application and one of its endpoints.
type Customer struct {
	App      App
	Endpoint Endpoint
	IsInbox  bool // then the endpoint is the company's own handler
}

// An App names an application.
type App struct{ ID, UID, Name string }

// An Endpoint names an endpoint.
type Endpoint struct {
	ID, UID string
	URL     string // its user name and password are masked
}

// URLWithoutQuery returns the URL for conditions, events and metrics, because a query often has a token.
func (e *Endpoint) URLWithoutQuery() string {
	url, _, _ := strings.Cut(e.URL, "?")
	return url
}

// A Report describes an endpoint to the operator, or to its account.
type Report struct {
	Account Account
	Customer
	Health     Health
	ConsoleURL string // the endpoint's page; empty if the server does not know its own URL
}

// LogArgs returns the attributes that name the customer in a log line. r may be nil.
func (r *Report) LogArgs() []any {
	if r == nil {
		return nil
	}
	args := []any{"customer", r.App.Name, "url", weburl.WithoutPaths(r.Endpoint.URL)}
	if r.ConsoleURL != "" {
		args = append(args, "console_url", r.ConsoleURL)
	}
	return args
}

// MoveMark is the key in the metadata of an application whose move to this server is unfinished. The
// move may have paused its endpoints.
const MoveMark = "harepost-move"

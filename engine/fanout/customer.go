package fanout

import (
	"strings"

	"github.com/harepost/harepost/internal/weburl"
)

// A Customer names an application and one of its endpoints.
type Customer struct {
	App      AppName
	Endpoint EndpointName
	IsInbox  bool // then the endpoint is the company's own handler
}

// An AppName names an application.
type AppName struct{ ID, UID, Name string }

// An EndpointName names an endpoint.
type EndpointName struct {
	ID, UID string
	URL     string // its user name and password are masked
}

// URLWithoutQuery returns the URL for conditions, events and metrics, because a query often has a token.
func (e *EndpointName) URLWithoutQuery() string {
	url, _, _ := strings.Cut(e.URL, "?")
	return url
}

// An EndpointReport describes an endpoint to the operator, or to its account.
type EndpointReport struct {
	Account AccountName
	Customer
	Health     Health
	ConsoleURL string // the endpoint's page; empty if the server does not know its own URL
}

// LogArgs returns the attributes that name the customer in a log line. r may be nil.
func (r *EndpointReport) LogArgs() []any {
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

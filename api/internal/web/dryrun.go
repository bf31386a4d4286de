package web

import (
	"bytes"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/textfile"
)

// DryRunNames are the spellings of the parameter, and of the body's field, that asks for a dry run.
var DryRunNames = []string{"dry_run", "dryRun"}

var errNoDryRun = problem.Refused("dry_run", "this route has no dry run, so nothing was done; leave it out to carry out the request")

// CheckDryRun refuses a dry run at a route that would do the real work in bulk, and warns at a route that
// changes one thing. It reads only the query of the latter, because sends are among them.
func (c *Call) CheckDryRun() error {
	switch flags := c.Route.Flags; {
	case c.Reads || flags&(DryRun|ForeignQuery|ForeignBody) != 0:
	case flags&Bulk != 0 && c.AsksDryRun():
		return errNoDryRun
	case c.queryAsksDryRun():
		c.Warn("dry_run is ignored, because this route has no dry run")
	}
	return nil
}

// AsksDryRun reports whether the query or the top level of the body asks for a dry run, in any spelling.
// A mistyped value counts as true, so that it does no harm.
func (c *Call) AsksDryRun() bool {
	asks := c.queryAsksDryRun()
	if body := jsondec.NewReader(textfile.UTF8(c.HTTP.PostBody())); body.Peek() == '{' {
		_ = body.Members(func(name jsontext.Value) error { // the handler reports a malformed body
			value, err := body.Value()
			asks = asks || isDryRun(jsondec.Unquote(name), bytes.Trim(value, `"`))
			return err
		})
	}
	return asks
}

func (c *Call) queryAsksDryRun() bool {
	if len(c.HTTP.URI().QueryString()) == 0 {
		return false
	}
	for name, value := range c.HTTP.QueryArgs().All() {
		if isDryRun(name, value) {
			return true
		}
	}
	return false
}

func isDryRun(name, value []byte) bool {
	return slices.Contains(DryRunNames, string(name)) && !slices.Contains([]string{"false", "0", "null"}, strings.ToLower(string(value)))
}

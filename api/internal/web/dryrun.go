package web

import (
	"bytes"
	"slices"
	"strings"
	"unicode"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
)

var errNoDryRun = problem.Refused("dry_run", "this route has no dry run, so nothing was done; leave it out to carry out the request")

// DryRunIgnored is the warning of a route that changes one thing.
const DryRunIgnored = "dry_run is ignored, because this route has no dry run"

// LacksDryRun reports whether a call does its work although the request may ask for a dry run.
func (c *Call) LacksDryRun() bool {
	return !c.Reads && c.Route.Flags&(DryRun|ForeignQuery|ForeignBody) == 0
}

// CheckDryRun refuses a dry run at a route that would do the real work in bulk, and warns at a route that
// changes one thing. It reads only the query of the latter, because sends are among them.
func (c *Call) CheckDryRun() error {
	switch {
	case !c.LacksDryRun():
	case c.Route.Flags&Bulk != 0 && c.AsksDryRun():
		return errNoDryRun
	case c.queryAsksDryRun():
		c.Warn(DryRunIgnored)
	}
	return nil
}

// AsksDryRun reports whether the query or the top level of the body asks for a dry run, in any spelling.
// A mistyped value counts as true, so that it does no harm.
func (c *Call) AsksDryRun() bool {
	asks := c.queryAsksDryRun()
	if body := jsondec.NewReader(jsondec.TrimMark(c.HTTP.PostBody())); body.Peek() == '{' {
		_ = body.Members(func(name jsontext.Value) error { // the handler reports a malformed body
			value, err := body.Value()
			asks = asks || IsDryRun(jsondec.Unquote(name), value)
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
		if IsDryRun(name, value) {
			return true
		}
	}
	return false
}

// IsDryRun reports whether a parameter, or a field with its JSON value, asks for a dry run.
func IsDryRun(name, value []byte) bool {
	return IsDryRunName(name) && !slices.Contains([]string{"false", "0", "null", "no", "off"}, strings.ToLower(string(bytes.Trim(value, `"`))))
}

// IsDryRunName reports whether a name is dry_run, whatever its case, hyphens and underscores.
func IsDryRunName(name []byte) bool {
	rest := "dryrun"
	for _, c := range name {
		switch {
		case c == '-' || c == '_':
		case rest != "" && unicode.ToLower(rune(c)) == rune(rest[0]):
			rest = rest[1:]
		default:
			return false
		}
	}
	return rest == ""
}

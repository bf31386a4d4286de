package web

import (
	"encoding/json/jsontext"

	"github.com/harepost/harepost/api/internal/jsondec"
)

// CheckDryRun refuses a dry run at a route that would do the real work.
func (c *Call) CheckDryRun() error {
	switch flags := c.Route.Flags; {
	case c.Reads || flags&(DryRun|ForeignQuery|ForeignBody) != 0:
	case c.queryAsksDryRun(), flags&ParsedOnce == 0 && c.AsksDryRun():
		return jsondec.ErrNoDryRun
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
			asks = asks || jsondec.IsDryRun(jsondec.Unquote(name), value)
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
		if jsondec.IsDryRun(name, value) {
			return true
		}
	}
	return false
}

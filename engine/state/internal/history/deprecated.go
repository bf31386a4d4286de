package history

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// Recoverable returns up to limit messages that failed at an endpoint in a period, and never arrived.
//
// Deprecated: use [Reader.Select].
func (r Reader) Recoverable(a account.ID, app, endpoint fanout.ID, since, until time.Time, limit int) (messages []delivery.ID, err error) {
	sel := Selector{
		Selection: &fanout.Selection{Kind: fanout.Failed, App: app, Endpoint: endpoint, Since: since, Until: until},
		Account:   a,
	}
	for more := true; more && len(messages) < limit; more = err == nil && !sel.After.IsZero() {
		var page []delivery.ID
		sel.Limit = limit - len(messages)
		page, sel.After, err = r.Select(&sel, nil)
		messages = append(messages, page...)
	}
	return messages, err
}

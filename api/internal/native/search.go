package native

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/console"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/paging"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/search"
)

var errAppWithoutAccount = &problem.Problem{
	Status:  fasthttp.StatusBadRequest,
	Message: "app needs account_id",
	Detail:  "name the application's account too, or leave out app",
}

// search handles GET /v1/search.
func (h *Handlers) search(c *web.Call) error {
	q := search.Query{Hidden: h.hiddenKinds(&c.Caller)}
	if c.Account != engine.AllAccounts {
		q.Account = uint64(c.Account)
	}
	noCursor := func(string) (cursor struct{}, ok bool) { return cursor, false }
	list, err := readList(h, c, noCursor, func(name, value string) (bool, error) { return setSearchField(&q, name, value) })
	if err != nil {
		return err
	}
	if err := checkSearchText(q.Text); err != nil {
		return err
	}
	switch {
	case q.App != "" && q.Account == 0:
		return errAppWithoutAccount
	case q.App != "" && c.Caller.IsOperator() && !h.Console: // not even whether it exists
		return console.ErrDisabled
	}
	q.Limit = list.Limit
	found, err := search.FinderOf(h.Engine).Find(h.Context, q)
	if err != nil {
		return err
	}
	page := paging.Fill(found.Hits, false, showHit)
	return writeList(c, page.Data, struct {
		More     bool `json:"more"`
		Complete bool `json:"complete"`
	}{found.More || page.Cut, found.Complete}, &list.warnings)
}

func setSearchField(q *search.Query, name, value string) (known bool, err error) {
	switch name {
	case "account_id": // authorize has read it
	case "q":
		q.Text = value
	case "app":
		q.App = value
	case "kind":
		if !slices.Contains(search.KindNames, value) {
			return true, problem.Invalid(name, problem.Quote([]byte(value)), "one of "+strings.Join(search.KindNames, ", "))
		}
		for k, other := range search.KindNames {
			if other != value {
				q.Hidden = append(q.Hidden, search.Kind(k))
			}
		}
	default:
		return false, nil
	}
	return true, nil
}

// checkSearchText does not quote the text, which may be a URL with its password.
func checkSearchText(text string) error {
	var flaw string
	switch words := len(strings.Fields(text)); {
	case pasted.Unquote(text) == "":
		flaw = "is missing"
	case !utf8.ValidString(text):
		flaw = "is not UTF-8"
	case len(text) > search.MaxTextBytes:
		flaw = fmt.Sprintf("has %d bytes", len(text))
	case words > search.MaxWords:
		flaw = fmt.Sprintf("has %d words", words)
	default:
		return nil
	}
	return &problem.Problem{
		Status:  fasthttp.StatusBadRequest,
		Message: "q " + flaw,
		Detail: fmt.Sprintf("q must be an id, uid, name, event id, tag, URL or host, in at most %d words and %d bytes",
			search.MaxWords, search.MaxTextBytes),
	}
}

// hiddenKinds returns the kinds of objects that no other route shows to a caller.
func (h *Handlers) hiddenKinds(caller *web.Caller) (kinds []search.Kind) {
	if !caller.IsOperator() {
		kinds = append(kinds, search.Account)
	} else if !h.Console { // the operator cannot act for an account
		return []search.Kind{search.Application, search.Message, search.Delivery, search.Endpoint, search.Queue, search.Schedule, search.EventType, search.Job, search.Key}
	}
	if caller.Scope != web.Full {
		kinds = append(kinds, search.Key)
	}
	return kinds
}

type hitJSON struct {
	Kind        string          `json:"kind"`
	ID          string          `json:"id"`
	Match       string          `json:"match"`
	Exact       bool            `json:"exact"`
	Title       string          `json:"title"`
	Account     accountNameJSON `json:"account"`
	Application *appJSON        `json:"application"`
	UID         *string         `json:"uid"`
	URL         *string         `json:"url"`
	EventType   *string         `json:"event_type"`
	CreatedAt   *time.Time      `json:"created_at"`
}

func showHit(h *search.Hit) hitJSON {
	text, app := jsonenc.OrNull[string], &h.Application
	return hitJSON{
		Kind: h.Kind.String(), ID: h.ID, Match: h.Match, Exact: h.Exact, Title: h.Title,
		Account:     accountNameJSON{h.Account.ID, h.Account.Name},
		Application: jsonenc.If(app.ID != "", appJSON{app.ID, text(app.UID), app.Name}),
		UID:         text(h.UID), URL: text(h.URL), EventType: text(h.EventType), CreatedAt: jsonenc.TimeOrNull(h.CreatedAt),
	}
}

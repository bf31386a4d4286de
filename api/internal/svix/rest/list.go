package rest

import (
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/paging"
	"github.com/harepost/harepost/engine/fanout"
)

const (
	defaultLimit = 50
	maxLimit     = 250
)

// Cursor reads the parameters limit and iterator of a list that is sorted by id.
func (c *Call) Cursor(p fanout.Prefix, descending bool) fanout.Cursor[fanout.ID] {
	return readCursor(c, p.Parse, descending)
}

// forwardMark precedes an iterator whose name starts with "-", which would otherwise mean "back".
const forwardMark = "~"

// NameCursor is like Cursor for a list that is sorted by name.
func (c *Call) NameCursor(descending bool) fanout.Cursor[string] {
	return readCursor(c, func(text string) (string, bool) {
		name := strings.TrimPrefix(text, forwardMark)
		return name, IsName(name)
	}, descending)
}

func readCursor[K comparable](c *Call, parse func(string) (K, bool), descending bool) fanout.Cursor[K] {
	const limitRule = "must be an integer from 0 to 250"
	q := paging.Query[K]{Limit: defaultLimit, MaxLimit: maxLimit, ParseCursor: parse}
	if text := c.Query("limit"); text == "0" {
		q.Limit, c.emptyPage = 1, true // one item shows whether the list is done
	} else if text != "" {
		if err := q.SetLimit(text); errors.Is(err, paging.ErrRange) {
			c.InvalidQuery("limit", limitRule)
		} else if err != nil {
			c.MalformedQuery("limit", limitRule)
		}
	}
	text, back := strings.CutPrefix(c.Query("iterator"), "-")
	if text != "" || back {
		c.Backward = back
		if !q.SetCursor(text) {
			c.InvalidQuery("iterator", "must be the iterator or prevIterator of an earlier response")
		}
	}
	return fanout.Cursor[K]{From: q.From, Back: back, Descending: descending, Limit: q.Limit}
}

// Descending reads the parameter order.
func (c *Call) Descending(absent bool) bool {
	switch c.Query("order") {
	case "":
	case "ascending":
		return false
	case "descending":
		return true
	default:
		c.MalformedQuery("order", "must be ascending or descending")
	}
	return absent
}

type pageJSON struct {
	Data     []jsonenc.Raw `json:"data"`
	Next     *string       `json:"iterator" schema:"$ref: Iterator"`     // Continues the list after this page
	Previous *string       `json:"prevIterator" schema:"$ref: Iterator"` // Continues the list before this page
	Done     bool          `json:"done"`                                 // The list ends here, in the direction of the request.
	Scanned  *scannedJSON  `json:"scanned,omitzero"`
}

type scannedJSON struct {
	Messages int  `json:"messages" schema:"$ref: Count"` // The messages that it has examined
	Until    Time `json:"until"`                         // The time that it has reached
}

// WritePage responds with one page of a list. key returns the id or name that it is sorted by.
func WritePage[T, V any](c *Call, found fanout.Page[T], key func(*T) string, view func(*T) V) error {
	v, _ := showPage(c, found, key, view)
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

// WritePart is WritePage for the items of a page that a filter has kept. The list continues beyond
// the whole page, so a request takes no longer for a filter that keeps few.
func WritePart[T, V any](c *Call, whole fanout.Page[T], kept []T, key func(*T) string, view func(*T) V) error {
	v, page := showPage(c, fanout.Page[T]{Items: kept, Done: whole.Done}, key, view)
	if n := len(whole.Items); n > 0 && !page.Cut && !c.emptyPage {
		v.setIterators(key(&whole.Items[0]), key(&whole.Items[n-1]))
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

// WriteScan is WritePage for a bounded scan of messages. The list continues after the last message
// that was examined, which need not be in the page.
func WriteScan[V any](c *Call, s fanout.Search, found fanout.Page[fanout.Found], scanned fanout.Scanned, view func(*fanout.Found) V) error {
	v, page := showPage(c, found, func(m *fanout.Found) string { return fanout.MessagePrefix.Format(m.ID) }, view)
	last := fanout.MessagePrefix.Format(scanned.Last)
	switch {
	case page.Cut && c.Backward:
		scanned.Until = page.First.ID.Time()
	case page.Cut:
		scanned.Until = page.Last.ID.Time()
	case v.Done || c.emptyPage:
	case c.Backward:
		v.Previous = new("-" + last)
	default:
		v.Next = &last
	}
	v.Scanned = jsonenc.If(s.Outcome != "" || s.Text != "", scannedJSON{scanned.Messages, Time(scanned.Until)})
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, v)
}

func showPage[T, V any](c *Call, found fanout.Page[T], key func(*T) string, view func(*T) V) (pageJSON, paging.Page[T]) {
	if c.emptyPage {
		found.Items, found.Done = nil, found.Done && len(found.Items) == 0
	}
	page := paging.Fill(found.Items, c.Backward, view)
	v := pageJSON{Data: page.Data, Done: found.Done && !page.Cut}
	if page.Last != nil {
		v.setIterators(key(page.First), key(page.Last))
	}
	return v, page
}

// setIterators makes the list continue before the key first, and after the key last.
func (v *pageJSON) setIterators(first, last string) {
	if strings.HasPrefix(last, "-") {
		last = forwardMark + last
	}
	v.Next, v.Previous = &last, new("-"+first)
}

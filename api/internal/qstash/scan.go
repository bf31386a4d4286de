package qstash

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/job"
)

// A position is a message's id with a number, written like "msg_...-3". A dlqId is one, and so is a
// cursor, after which a scan continues. Each route says what its number means.
type position struct {
	id engine.DeliveryID
	n  int
}

// String returns the text form, which is empty without an id.
func (p position) String() string {
	if p.id.IsZero() {
		return ""
	}
	return messageID(p.id) + "-" + strconv.Itoa(p.n)
}

func parsePosition(text string) (_ position, ok bool) {
	head, tail, _ := strings.Cut(text, "-")
	id, idErr := engine.ParseDeliveryID(head)
	n, err := strconv.ParseUint(tail, 10, 30)
	if idErr != nil || err != nil || id.IsZero() {
		return position{}, false
	}
	return position{id, int(n)}, true
}

// above returns the next higher id. As a cursor, it makes a page begin with id.
func above(id engine.DeliveryID) engine.DeliveryID {
	for i := len(id) - 1; i >= 0; i-- {
		id[i]++
		if id[i] != 0 {
			break
		}
	}
	return id
}

// A controlFunc is the ControlMatching of the engine's jobs.
type controlFunc func(context.Context, engine.AccountID, job.Request) (changed []engine.DeliveryID, next engine.DeliveryID, err error)

// One of the engine's pages examines at most pageRows deliveries. A list reads a bounded number
// of them, and then responds with a cursor.
const (
	pageRows  = 2000
	listPages = 25
)

// A scan visits the messages that match a filter, newest first.
type scan struct {
	*filter
	call            *web.Call
	controlMatching controlFunc
	within          engine.Filter // narrows the engine's list
	pages           int
}

// run calls visit for one message after another, until visit declines one or the scan has read its
// pages. It returns the cursor for the rest, or zero if no message is left.
func (s *scan) run(visit func(*engine.Delivery) (taken bool, err error)) (next engine.DeliveryID, err error) {
	next = s.cursor.id
	limit := min(max(s.count, defaultCount)+1, pageRows) // most requests need no more
	for range s.pages {
		page, err := s.readPage(next, limit)
		if err != nil {
			return next, err
		}
		for i := range page.Deliveries {
			if d := &page.Deliveries[i]; s.matches(d) {
				if taken, err := visit(d); !taken || err != nil {
					return above(d.ID), err
				}
			}
		}
		if next, limit = page.Next, pageRows; next.IsZero() {
			break
		}
	}
	return next, nil
}

// readPage returns the next deliveries that can match. Those that the filter names are one page.
func (s *scan) readPage(after engine.DeliveryID, limit int) (page engine.Page, _ error) {
	c := s.call
	if s.ids == nil {
		return c.Engine.Deliveries().List(c.Account, s.within, after, limit)
	}
	slices.SortFunc(s.ids, func(a, b engine.DeliveryID) int { return bytes.Compare(b[:], a[:]) })
	s.ids = slices.Compact(s.ids)
	for _, id := range s.ids {
		if !after.IsZero() && bytes.Compare(id[:], after[:]) >= 0 {
			continue
		}
		switch d, err := s.call.Engine.Delivery(c.Context, c.Account, id, engine.ReadOptions{}); {
		case errors.Is(err, engine.ErrNotFound):
		case err != nil:
			return page, err
		case s.within.Match(&d):
			page.Deliveries = append(page.Deliveries, d)
		}
	}
	return page, nil
}

// control cancels, replays or purges the scan's messages, until it has changed limit of them.
// Replays go oldest first. It returns their ids, and the cursor for the rest.
func (s *scan) control(kind engine.JobKind, limit int) (changed []engine.DeliveryID, next engine.DeliveryID, err error) {
	return s.controlMatching(s.call.Context, s.call.Account, job.Request{
		Kind: kind, Filter: s.within, IDs: s.ids, Match: s.matches, After: s.cursor.id, Limit: limit,
	})
}

// maxControlled bounds the messages that one request of controlAll changes.
const maxControlled = 100_000

// controlAll is control for all of the scan's messages. It responds with the result of show.
//
// The response has no cursor, and callers take a low number for the end. So a request that reaches
// a bound first redirects to its own continuation. That cursor's number counts the changed messages.
func (s *scan) controlAll(kind engine.JobKind, show func(total int) any) error {
	changed, next, err := s.control(kind, maxControlled)
	if err != nil {
		return err
	}
	c, total := s.call, s.cursor.n+len(changed)
	if next.IsZero() {
		return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, show(total))
	}
	var query fasthttp.Args
	c.HTTP.QueryArgs().CopyTo(&query)
	cursor := position{next, total}.String()
	query.Set("cursor", cursor)
	c.HTTP.Response.Header.Set(fasthttp.HeaderLocation, "?"+query.String())
	return jsonenc.Respond(c.HTTP, fasthttp.StatusTemporaryRedirect, errorJSON{
		Error: strconv.Itoa(total) + " messages are done, and others are left to examine: " +
			"repeat the request with cursor=" + cursor + ", or use a bulk operation of the command line",
	})
}

// newBulkScan reads the filter of a bulk operation on pending messages or dead letters.
func newBulkScan(c *web.Call) (*scan, error) {
	f, err := readBulkFilter(c)
	if err != nil {
		return nil, err
	}
	return &scan{filter: f, call: c, controlMatching: c.Engine.Jobs().ControlMatching, within: engine.Filter{Since: f.since, Until: f.until}}, nil
}

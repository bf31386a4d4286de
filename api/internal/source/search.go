package source

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/internal/tracing"
)

// searchTimeout is how long a source can delay a search.
const searchTimeout = 3 * time.Second

// accountID returns the source's account, or 0 if that does not exist.
func (s *Source) accountID() engine.AccountID {
	id := s.Status().Account
	if id == 0 { // no session has begun
		id, _ = findAccount(s.env, s.accountRef())
	}
	return id
}

// Accounts returns the accounts that have a source.
func (set *Set) Accounts() (ids []uint64) {
	for _, s := range set.All {
		ids = append(ids, uint64(s.accountID()))
	}
	return ids
}

// Search adds the refused and waiting requests that have one of found.Terms as a mark. It asks the
// sources of the query's account concurrently. Unless apps is empty, a request must name one of them.
func (set *Set) Search(ctx context.Context, q *search.Query, apps []string, found *search.Result) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	results := make([]*search.Result, len(set.All))
	var asking panics.Group
	for i, s := range set.All {
		if q.Account == 0 || q.Account == uint64(s.accountID()) {
			asking.Go(func() { results[i] = s.search(ctx, found.Terms, apps, q.Limit) })
		}
	}
	asking.Wait()
	for _, r := range results {
		if r != nil {
			found.Merge(*r, q.Limit)
		}
	}
}

// search reports a failure in the result, so that the other places are still searched.
func (s *Source) search(ctx context.Context, terms search.Terms, apps []string, limit int) *search.Result {
	found := &search.Result{Complete: true}
	owner, _ := s.env.Engine.Accounts().Get(s.accountID()) // without it, control fails
	visit := func(it *item) bool {
		h, ok := s.match(it, terms)
		h.Account = (search.Owner{ID: owner.ID.String(), Name: owner.Name})
		if ok && (len(apps) == 0 || slices.Contains(apps, it.app)) {
			found.Merge(search.Result{Hits: []search.Hit{h}, Complete: true}, limit)
		}
		return ok
	}
	var unread string
	err := s.control(ctx, func(ctx context.Context, r refusals) (err error) {
		defer panics.Recover(&err)
		unread, err = r.scan(ctx, terms, s.Status().Pending, visit)
		return err
	})
	place := "the refused and waiting requests of the source " + s.name
	if p, ok := errors.AsType[*problem.Problem](err); ok {
		err = errors.New(p.Detail)
	}
	if err != nil {
		found.Complete, found.NotSearched = false, []string{place + ", which cannot be read: " + err.Error()}
	} else {
		found.Searched = []string{place}
		if unread != "" {
			found.Complete, found.NotSearched = false, []string{"of the source " + s.name + ", " + unread}
		}
	}
	return found
}

// match returns the hit for a request that has one of the terms as a mark. It does not alias the item.
func (s *Source) match(it *item, terms search.Terms) (h search.Hit, ok bool) {
	marks := marksOf(it)
	field, exact := terms.Match(&marks)
	namesApp := slices.ContainsFunc(terms, func(t search.Term) bool { return strings.EqualFold(t.Text, it.app) })
	key := strings.Clone(it.key)
	return search.Hit{
		Kind: search.SourceRequest, ID: strconv.FormatUint(it.position, 10), Title: fmt.Sprintf("%.*s", maxKeyChars, cmp.Or(marks.EventID, key)),
		Match: field, Exact: exact || namesApp, CreatedAt: it.storedAt.UTC(),
		Request: &search.Request{Source: s.name, Key: key, App: strings.Clone(it.app), Error: strings.Clone(it.reason)},
	}, field != ""
}

// marksOf reads what it can of a request, which may be invalid or cut off. It never reads a payload.
func marksOf(it *item) search.Marks {
	m := search.Marks{SourceKey: it.key, Traceparent: it.traceparent}
	fields := map[string]any{
		"eventId": &m.EventID, "tags": &m.Tags, "idempotency_key": &m.IdempotencyKey, "ordering_key": &m.OrderingKey,
		"labels": &m.Labels, tracing.Header: &m.Traceparent,
	}
	_ = jsondec.ParseObject(it.request, func(d *jsondec.Decoder, name []byte) error {
		to := fields[string(name)]
		value, err := d.Value()
		if to != nil {
			_ = json.Unmarshal(value, to) // a field of the wrong type is no mark
		}
		return err
	})
	return m
}

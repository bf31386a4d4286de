package listen

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
)

const (
	// maxEarlier bounds the messages from before the endpoint, whose ids the relay holds in memory.
	maxEarlier = 10_000

	// commitMargin is how long after its timestamp a message or an endpoint may have been committed.
	commitMargin = 5 * time.Second
)

// Get implements svixapi.Getter.
func (f *feed) Get(ctx context.Context, path string, out any) error {
	return f.get(ctx, remote.At(path), out)
}

// listEarlier returns the wanted messages from a time until the endpoint existed, the oldest first and
// without their requests. The endpoint may have the last of them too. Test events were for other endpoints.
func (f *feed) listEarlier(ctx context.Context, since time.Time, wants func(*message) bool) (list []message, err error) {
	until := f.createdAt.Add(commitMargin)
	if !since.Before(until) {
		return nil, nil
	}
	filter := url.Values{"after": {timeText(since)}, "before": {timeText(until)}, "with_content": {"false"}}
	for p, err := range svixapi.Pages[message](ctx, f, f.app.Sub("/msg").Path, filter, 0) {
		if err != nil {
			return nil, fmt.Errorf("list the messages from before the polling endpoint: %w", err)
		}
		list = append(list, slices.DeleteFunc(p.Data, func(m message) bool { return m.IsTest || !wants(&m) })...)
		if len(list) > maxEarlier {
			return nil, exit.Usagef("--since selects more than %d messages from before the polling endpoint: give a time after %s, or fewer --events",
				maxEarlier, timeText(list[maxEarlier].Timestamp))
		}
	}
	slices.Reverse(list)
	return list, nil
}

// readRequest sets m.Request, unless the message or its payload is gone.
func (f *feed) readRequest(ctx context.Context, m *message) error {
	err := f.get(ctx, f.app.Sub("/msg").Item(m.ID).Sub("/request"), &m.Request)
	if svixapi.HasStatus(err, http.StatusBadRequest, http.StatusNotFound) {
		return nil
	}
	return err
}

// find returns one message with its request.
func (f *feed) find(ctx context.Context, id string) (m message, err error) {
	if f.hasPollToken {
		return f.findPolled(ctx, id)
	}
	if err = f.get(ctx, f.app.Sub("/msg").Item(id).Query(url.Values{"with_content": {"false"}}), &m); err == nil {
		err = f.readRequest(ctx, &m)
	}
	return m, err
}

// findPolled reads the endpoint without a consumer, from the time in the message's id.
func (f *feed) findPolled(ctx context.Context, id string) (message, error) {
	parsed, ok := fanout.MessagePrefix.Parse(id)
	if !ok {
		return message{}, exit.Usagef("a polling endpoint's token finds a message only by its id, which begins with msg_")
	}
	query := url.Values{"after": {timeText(parsed.Time())}, "with_request": {"true"}}
	for {
		var p page
		if err := f.get(ctx, f.poller().Query(query), &p); err != nil {
			return message{}, err
		}
		if i := slices.IndexFunc(p.Data, func(m message) bool { return m.ID == id }); i >= 0 {
			return p.Data[i], nil
		}
		if p.Done || len(p.Data) > 0 && p.Data[0].Timestamp.Sub(parsed.Time()) > commitMargin {
			return message{}, exit.With(exit.NotFound, errors.New("the polling endpoint does not have it, and its token reads nothing else: use an API key or a portal's link"))
		}
		query.Set("iterator", p.Iterator)
	}
}

package sviximport

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/apicall"
)

// known is the value in importer.eventTypes for a type that needs no request.
func known() error { return nil }

// listEventTypes notes the types that the destination has.
func (im *importer) listEventTypes(ctx context.Context) error {
	present, err := svixapi.All[svixapi.EventType](ctx, im.Destination, "/event-type", url.Values{"include_archived": {"true"}})
	for _, t := range present {
		im.eventTypes.Store(t.Name, known)
	}
	return err
}

func (im *importer) copyEventTypes(ctx context.Context) error {
	if err := im.listEventTypes(ctx); err != nil {
		return err
	}
	filter := url.Values{"include_archived": {"true"}, "with_content": {"true"}}
	for page, err := range svixapi.Pages[svixapi.EventType](ctx, im.Source, "/event-type", filter, 0) {
		if err != nil {
			return fromSource("the event types", err)
		}
		for _, t := range page.Data {
			_, exists := im.eventTypes.LoadOrStore(t.Name, known)
			if err := im.copyEventType(ctx, t, exists); err != nil {
				return err
			}
		}
	}
	return nil
}

func (im *importer) copyEventType(ctx context.Context, t svixapi.EventType, exists bool) error {
	s := Subject{EventType: t.Name}
	if exists && !im.Overwrite {
		im.count(s, Counts{Kept: 1})
		return nil
	}
	_, err := im.write(ctx, s, svixapi.EventTypePath(t.Name), t)
	return err
}

// ensureEventTypes creates an archived type for each unknown name. In Svix, an endpoint stays
// subscribed to a type that was expunged, but the destination accepts only types that it has.
func (im *importer) ensureEventTypes(ctx context.Context, names []string) error {
	for _, name := range names {
		if fanout.IsWildcard(name) {
			continue
		}
		ensure, _ := im.eventTypes.LoadOrStore(name, sync.OnceValue(func() error {
			t := svixapi.EventType{EventType: client.EventType{Name: name, Archived: true}}
			err := im.Source.Get(ctx, svixapi.EventTypePath(name), &t) // it may be newer than the list
			if err != nil && !svixapi.HasStatus(err, http.StatusNotFound) && !errors.Is(err, apicall.ErrPath) {
				return fromSource("the event type "+name, err)
			}
			return im.copyEventType(ctx, t, false)
		}))
		if err := ensure.(func() error)(); err != nil {
			return err
		}
	}
	return nil
}

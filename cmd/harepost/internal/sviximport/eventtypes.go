package sviximport

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"

	"github.com/harepost/harepost/cmd/harepost/internal/svixapi"
	"github.com/harepost/harepost/internal/apicall"
)

func (im *importer) copyEventTypes(ctx context.Context) error {
	filter := url.Values{"include_archived": {"true"}}
	present, err := svixapi.All[svixapi.EventType](ctx, im.Destination, "/event-type", filter)
	if err != nil {
		return err
	}
	known := func() error { return nil }
	for _, t := range present {
		im.eventTypes.Store(t.Name, known)
	}
	filter.Set("with_content", "true")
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
		ensure, _ := im.eventTypes.LoadOrStore(name, sync.OnceValue(func() error {
			t := svixapi.EventType{Name: name, Archived: true}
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

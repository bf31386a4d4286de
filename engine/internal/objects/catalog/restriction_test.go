package catalog

import (
	"errors"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// Release 0.2.0 has accepted names that change a path.
func TestStoredNameOfDotsCanBeKeptOrChanged(t *testing.T) {
	f := newFixture(t)
	id := f.newApp("")
	ep := must(f.newEndpoint(id, fanout.Endpoint{}))
	wantErr(t, f.withApp(t.Context(), f.a, id, func(w *write, view *View) error {
		app, eventType := view.App, fanout.EventType{Name: "..", CreatedAt: w.now}
		app.UID, ep.UID = "..", ".."
		w.Put(record.AppUID.Named(".."), id[:])
		return errors.Join(
			put(f.store, w, record.App, record.App.Key(id), nil, &app),
			put(f.store, w, record.Endpoint, record.Endpoint.Key(id, ep.ID), nil, &ep),
			put(f.store, w, record.EventType, record.EventType.Named(".."), nil, &eventType),
			f.commit(w))
	}), nil)

	must2(f.UpdateApp(t.Context(), f.a, fanout.AppPrefix.Format(id), false, func(*fanout.App) error { return nil }))
	wantErr(t, f.DeleteEventType(t.Context(), f.a, "..", false), nil)
	ref := fanout.EndpointPrefix.Format(ep.ID)
	must(f.patch(id, ref, func(ep *fanout.Endpoint) { ep.Description = "kept" }))
	must(f.patch(id, ref, func(ep *fanout.Endpoint) { ep.UID = "erp" }))
	wantField(t, errOf(f.patch(id, ref, func(ep *fanout.Endpoint) { ep.UID = ".." })), "uid")
}

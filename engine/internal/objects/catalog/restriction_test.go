package catalog

import (
	"errors"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/script"
)

// Release 0.2.0 reads neither Approved nor FreedCustomerUID.
func TestRestrictionWritesNothingThatAnOldNodeCannotRead(t *testing.T) {
	f := newFixture(t)
	f.core.Log = previousLog{f.core.Log}
	app := f.newApp("shop")
	must(f.newEndpoint(app, fanout.Endpoint{UID: "erp", ByCustomer: true}))
	_, err := f.patch(app, "erp", func(ep *fanout.Endpoint) { ep.ByCustomer, ep.Approved = false, true })
	if _, ok := errors.AsType[*core.UpgradeError](err); !ok {
		t.Errorf("lifting: %v, want an UpgradeError", err)
	}
	wantErr(t, f.DeleteEndpoint(t.Context(), f.a, app, "erp"), nil)
	equal(t, must(f.App(t.Context(), f.a, "shop")).FreedCustomerUID, false)
}

// viewsLog is the log of a cluster with a node of release 0.3.0.
type viewsLog struct{ previousLog }

func (viewsLog) OldestProtocol() (int, string) { return protocol.Release0_3, "n2" }

func TestScriptIsSavedAsACustomersWhileANodeCannotReadItsAuthor(t *testing.T) {
	f := newFixture(t)
	upgraded, app := f.core.Log, f.newApp("shop")
	must(f.newEndpoint(app, fanout.Endpoint{UID: "erp"}))
	save := func() credential.Party {
		must(f.patch(app, "erp", func(ep *fanout.Endpoint) {
			ep.Script = &script.Script{Code: "code", CodeBy: credential.Company, VariablesBy: credential.Company}
		}))
		return must(f.Endpoint(t.Context(), f.a, app, "erp")).Script.Author()
	}
	f.core.Log = viewsLog{previousLog{upgraded}}
	equal(t, save(), credential.Customer)
	equal(t, f.core.State().Protocol(), protocol.Release0_3)
	f.core.Log = upgraded
	equal(t, save(), credential.Company)
}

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

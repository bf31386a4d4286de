package catalog

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

func setUID(uid string) func(*fanout.App) error {
	return func(app *fanout.App) error {
		app.UID = uid
		return nil
	}
}

func TestAppUIDIsUniqueUntilGivenUp(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	first, second := f.newApp("a"), f.newApp("b")
	wantErr(t, errOf(f.CreateApp(ctx, f.a, fanout.App{UID: "a"}, false)), fanout.ErrConflict)
	wantErr(t, errOf(f.UpdateApp(ctx, f.a, "b", true, setUID("a"))), fanout.ErrConflict)
	wantErr(t, errOf(f.UpdateApp(ctx, f.a, "c", false, setUID("c"))), fanout.ErrNotFound)
	equal(t, must2(f.CreateApp(ctx, f.a, fanout.App{UID: "a"}, true)).ID, first)

	other := coretest.NewAccount(t, f.core)
	wantErr(t, errOf(f.ViewByID(other, first)), fanout.ErrNotFound)
	must2(f.CreateApp(ctx, other, fanout.App{UID: "a"}, false))

	must2(f.UpdateApp(ctx, f.a, "a", false, setUID("")))
	must2(f.UpdateApp(ctx, f.a, "b", false, setUID("a")))
	equal(t, must(f.App(ctx, f.a, "a")).ID, second)
	wantErr(t, errOf(f.App(ctx, f.a, "b")), fanout.ErrNotFound)
}

func TestDeleteAppLeavesOnlyTheRecordOfItsErasure(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	app := f.newApp("a")
	must(f.newEndpoint(app, fanout.Endpoint{Rate: 1}))
	must(f.newEndpoint(app, fanout.Endpoint{UID: "e", Rate: 2}))
	wantErr(t, f.DeleteEndpoint(ctx, f.a, app, "e"), nil)
	wantErr(t, f.DeleteApp(ctx, f.a, "a"), nil)
	equal(t, f.count(nil, []byte{0xff}), 1)
	equal(t, f.count(record.ErasedApp.Range()), 1)
	wantErr(t, errOf(f.newEndpoint(app, fanout.Endpoint{})), fanout.ErrNotFound)
}

func TestPagesGoBothWaysInBothOrders(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	for _, name := range strings.Fields("a a.a b c d e") {
		must(f.CreateEventType(ctx, f.a, fanout.EventType{Name: name, Archived: name == "e"}))
	}
	for c, want := range map[fanout.Cursor[string]]string{
		{}:                            "a a.a ",
		{From: "a"}:                   "a.a b ",
		{From: "b"}:                   "c d done",
		{From: "z"}:                   "done",
		{From: "d", Back: true}:       "b c ",
		{From: "b", Back: true}:       "a a.a done",
		{Descending: true}:            "d c ",
		{From: "b", Descending: true}: "a.a a done",
		{From: "a", Descending: true, Back: true}: "b a.a ",
	} {
		c.Limit = 2
		page, got := must(f.EventTypes(ctx, f.a, c, func(t *fanout.EventType) bool { return !t.Archived })), ""
		for _, item := range page.Items {
			got += item.Name + " "
		}
		if page.Done {
			got += "done"
		}
		equal(t, got, want)
	}
}

func TestArchivedEventTypeComesBack(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	paid := fanout.EventType{Name: "paid"}
	must(f.CreateEventType(ctx, f.a, paid))
	wantErr(t, errOf(f.CreateEventType(ctx, f.a, paid)), fanout.ErrConflict)
	wantErr(t, f.DeleteEventType(ctx, f.a, "paid", false), nil)
	equal(t, must(f.EventType(ctx, f.a, "paid")).Archived, true)
	equal(t, must(f.CreateEventType(ctx, f.a, paid)).Archived, false)
	wantErr(t, f.DeleteEventType(ctx, f.a, "paid", true), nil)
	wantErr(t, f.DeleteEventType(ctx, f.a, "paid", true), fanout.ErrNotFound)
}

func TestEndpointChecksOnlyChangedValues(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	app, paid := f.newApp(""), []string{"paid"}
	wantField(t, errOf(f.newEndpoint(app, fanout.Endpoint{EventTypes: paid})), "eventTypes")
	must(f.CreateEventType(ctx, f.a, fanout.EventType{Name: "paid"}))
	want := must(f.newEndpoint(app, fanout.Endpoint{UID: "e", EventTypes: paid}))
	wantField(t, errOf(f.patch(app, "e", func(ep *fanout.Endpoint) { ep.Target.Host = "b.example" })), "url")
	wantField(t, errOf(f.patch(app, "e", func(ep *fanout.Endpoint) { ep.EventTypes[0] = "x" })), "eventTypes")
	equal(t, must(f.Endpoint(ctx, f.a, app, "e")), want)

	wantErr(t, f.DeleteEventType(ctx, f.a, "paid", false), nil)
	wantField(t, errOf(f.newEndpoint(app, fanout.Endpoint{EventTypes: paid})), "eventTypes")
	f.opts.Covers = func(account.ID, string) bool { return false }
	must(f.patch(app, "e", func(ep *fanout.Endpoint) { ep.Disabled = true }))
}

func TestEndpointsAreBoundedInNumberAndSize(t *testing.T) {
	f := newFixture(t)
	app := f.newApp("")
	wantErr(t, errOf(f.newEndpoint(app, fanout.Endpoint{Description: strings.Repeat("x", record.Endpoint.MaxBytes)})), fanout.ErrLimit)
	for _, uid := range []string{"", "", "e"} {
		must(f.newEndpoint(app, fanout.Endpoint{UID: uid}))
	}
	wantErr(t, errOf(f.newEndpoint(app, fanout.Endpoint{})), fanout.ErrLimit)
	wantErr(t, f.DeleteEndpoint(t.Context(), f.a, app, "e"), nil)
	must(f.newEndpoint(app, fanout.Endpoint{UID: "e"}))
}

func TestImportKeepsIDsAndRefusesDuplicates(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	app := fanout.App{ID: fanout.ID{1}, CreatedAt: time.UnixMicro(1234567).UTC(), UpdatedAt: coretest.Start}
	equal(t, must2(f.CreateApp(ctx, f.a, app, false)), app)
	wantErr(t, errOf(f.CreateApp(ctx, f.a, app, false)), fanout.ErrConflict)

	ep := fanout.Endpoint{ID: fanout.ID{2}, Target: coretest.Target, EventTypes: []string{"gone"}, ByCustomer: true}
	first := must2(f.ImportEndpoint(ctx, f.a, app.ID, ep))
	equal(t, first.ID, ep.ID)
	ep.ByCustomer, first.ByCustomer = false, false
	equal(t, must2(f.ImportEndpoint(ctx, f.a, app.ID, ep)), first)
	wantErr(t, errOf(f.ImportEndpoint(ctx, f.a, f.newApp(""), ep)), fanout.ErrConflict)
}

func TestRotationKeepsTenOldSecretsUntilTheyExpire(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	app := f.newApp("")
	must(f.newEndpoint(app, fanout.Endpoint{UID: "e"}))
	rotate := func(grace time.Duration, want error, secrets int) {
		t.Helper()
		wantErr(t, f.RotateSecret(ctx, f.a, app, "e", "", grace, false), want)
		equal(t, len(must(f.Endpoint(ctx, f.a, app, "e")).Secrets), secrets)
	}
	for i := range 10 {
		rotate(time.Hour, nil, i+2)
	}
	rotate(time.Hour, fanout.ErrLimit, 11)
	coretest.Advance(f.core, time.Hour)
	rotate(time.Hour, nil, 2)
	rotate(0, nil, 1)
	wantField(t, f.RotateSecret(ctx, f.a, app, "e", "short", 0, false), "key")
}

// An eventLog is an EndpointHook that notes its calls.
type eventLog struct {
	events  []string
	changes int
}

func (l *eventLog) Announce(_ account.ID, eventType string, _ *fanout.App, _ *fanout.Endpoint) [][]byte {
	l.events = append(l.events, eventType)
	return nil
}

func (l *eventLog) Changed(account.ID, fanout.ID) { l.changes++ }

func TestHookSkipsHeadersHealthAndHiddenApp(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	var hook eventLog
	f.OnEndpointChange(&hook)
	for _, app := range []fanout.ID{f.newApp(""), must(f.OperationalApp(ctx, f.a, true)).ID} {
		id := must(f.newEndpoint(app, fanout.Endpoint{UID: "e"})).ID
		must(f.patch(app, "e", func(ep *fanout.Endpoint) { ep.Headers = []delivery.Header{{Name: "A"}} }))
		must(f.UpdateHealth(ctx, f.a, app, id, func(ep *fanout.Endpoint) [][]byte {
			ep.Disabled, ep.FailingSince = true, coretest.Start
			return nil
		}))
		equal(t, must(f.patch(app, "e", func(ep *fanout.Endpoint) { ep.Disabled = false })).FailingSince, time.Time{})
		wantErr(t, f.RotateSecret(ctx, f.a, app, "e", "", 0, false), nil)
		wantErr(t, f.DeleteEndpoint(ctx, f.a, app, "e"), nil)
	}
	equal(t, hook.events, []string{fanout.EndpointCreated, fanout.EndpointUpdated, fanout.EndpointUpdated, fanout.EndpointDeleted})
	equal(t, hook.changes, len(hook.events))
}

func TestRevokedTokensStayRevokedAfterDeleteAndImport(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	id := f.newApp("shop")
	for generation := range uint64(3) {
		wantErr(t, f.DeleteApp(ctx, f.a, "shop"), nil)
		app, _, err := f.CreateApp(ctx, f.a, fanout.App{ID: id, UID: "shop"}, false)
		wantErr(t, err, nil)
		equal(t, app.TokenGeneration, generation)
		_, _, err = f.UpdateApp(ctx, f.a, "shop", false, func(app *fanout.App) error {
			app.TokenGeneration++
			return nil
		})
		wantErr(t, err, nil)
	}
	wantErr(t, f.DeleteApp(ctx, f.a, "shop"), nil)
	key := record.Revocation.Key(id)
	wantErr(t, record.Check(key, must(f.store.get(f.a, key)), nil), nil)
}

func TestOperationalAppIsHidden(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	wantErr(t, errOf(f.OperationalApp(ctx, f.a, false)), fanout.ErrNotFound)
	id := must(f.OperationalApp(ctx, f.a, true)).ID
	equal(t, must(f.Apps(ctx, f.a, fanout.Cursor[fanout.ID]{})).Items, nil)
	wantErr(t, errOf(f.App(ctx, f.a, fanout.AppPrefix.Format(id))), fanout.ErrNotFound)
	wantErr(t, f.DeleteApp(ctx, f.a, fanout.AppPrefix.Format(id)), fanout.ErrNotFound)
	wantErr(t, errOf(f.ViewByID(f.a, fanout.ID{1})), fanout.ErrNotFound)
	must(f.newEndpoint(id, fanout.Endpoint{EventTypes: []string{fanout.AttemptFailing}}))
	wantField(t, errOf(f.newEndpoint(id, fanout.Endpoint{EventTypes: []string{"paid"}})), "eventTypes")
}

func TestInterruptedOrgCreationReusesItsAccount(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	equal(t, must(f.AccountOfOrg(ctx, must(f.OrgOf(ctx, f.a)), false)), f.a)
	create := f.opts.CreateAccount
	f.opts.CreateAccount = func(ctx context.Context, term uint64, a account.ID, name string) error {
		wantErr(t, create(ctx, term, a, name), nil)
		return core.ErrUnknown
	}
	wantErr(t, errOf(f.AccountOfOrg(ctx, fanout.ManagementOrg, true)), core.ErrUnknown)
	wantErr(t, errOf(f.AccountOfOrg(ctx, fanout.ManagementOrg, false)), fanout.ErrNotFound)
	a, dir := must(f.AccountOfOrg(ctx, fanout.ManagementOrg, true)), f.core.State().Directory()
	if owner, _ := dir.Account(a); !owner.Trusted || len(dir.Keys(a)) != 0 || len(dir.Accounts()) != 2 {
		t.Errorf("trusted %t, keys %v, accounts %v", owner.Trusted, dir.Keys(a), dir.Accounts())
	}
	equal(t, fanout.OrgPrefix.Format(must(f.OrgOf(ctx, a))), "org_00000000000SvixManagement00")
	equal(t, len(must(f.EventTypes(ctx, a, fanout.Cursor[string]{Limit: 50}, nil)).Items), 11)
}

func TestFullStorageRefusesOnlyGrowth(t *testing.T) {
	f, ctx, full := newFixture(t), t.Context(), core.ErrStorageFull
	app := f.newApp("a")
	id := must(f.newEndpoint(app, fanout.Endpoint{UID: "e"})).ID
	f.core.Space = &coretest.Space{Refusal: full}
	wantErr(t, errOf(f.CreateApp(ctx, f.a, fanout.App{}, false)), full)
	wantErr(t, errOf(f.newEndpoint(app, fanout.Endpoint{})), full)
	wantErr(t, errOf(f.CreateEventType(ctx, f.a, fanout.EventType{Name: "t"})), full)
	wantErr(t, errOf(f.AccountOfOrg(ctx, fanout.DefaultOrg, true)), full)
	wantErr(t, f.SaveResponse(ctx, f.a, [16]byte{}, nil), full)
	wantErr(t, errOf(f.patch(app, "e", func(ep *fanout.Endpoint) { ep.Description = "longer" })), full)

	must(f.patch(app, "e", func(ep *fanout.Endpoint) { ep.Disabled = true }))
	must(f.UpdateHealth(ctx, f.a, app, id, func(ep *fanout.Endpoint) [][]byte {
		ep.FailingSince = coretest.Start
		return nil
	}))
	wantErr(t, f.RotateSecret(ctx, f.a, app, "e", "", 0, false), nil)
	wantErr(t, f.DeleteEndpoint(ctx, f.a, app, "e"), nil)
	wantErr(t, f.DeleteApp(ctx, f.a, "a"), nil)
}

func TestResponseLastsTwelveHours(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	coretest.Advance(f.core, time.Hour) // so that it outlasts its bucket
	wantErr(t, f.SaveResponse(ctx, f.a, [16]byte{1}, []byte("data")), nil)
	after := func(d time.Duration, want string, records int) {
		t.Helper()
		coretest.Advance(f.core, d)
		NewExpirer(f.Service).Step(t.Context(), coretest.State(f.core))
		equal(t, string(must2(f.Response(ctx, f.a, [16]byte{1}))), want)
		equal(t, f.count(record.Response.Range()), records)
	}
	after(0, "data", 1)
	after(12*time.Hour-time.Second, "data", 1)
	after(time.Second, "", 1)
	after(12*time.Hour, "", 0)
}

func TestErrorOfOneAccountDoesNotStopTheExpiry(t *testing.T) {
	f := newFixture(t)
	other := coretest.NewAccount(t, f.core)
	broken := command.Records{Account: min(f.a, other)}
	broken.Put(record.DeletedEndpoint.Key(fanout.ID{1}, fanout.ID{2}), []byte{0xff})
	coretest.Commit(t, f.core, command.AppendRecords(nil, &broken))
	f.a = max(f.a, other)
	wantErr(t, f.SaveResponse(t.Context(), f.a, [16]byte{1}, []byte("data")), nil)
	coretest.Advance(f.core, 48*time.Hour)
	if NewExpirer(f.Service).Step(t.Context(), coretest.State(f.core)) == nil {
		t.Error("the error is not returned")
	}
	equal(t, f.count(record.Response.Range()), 0)
	broken.Changes = nil
	broken.Delete(record.DeletedEndpoint.Key(fanout.ID{1}, fanout.ID{2}))
	coretest.Commit(t, f.core, command.AppendRecords(nil, &broken))
}

func TestDeletedEndpointsExpireInBoundedSteps(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	app := f.newApp("")
	id := must(f.newEndpoint(app, fanout.Endpoint{UID: "e"})).ID
	wantErr(t, f.DeleteEndpoint(ctx, f.a, app, "e"), nil)
	coretest.Advance(f.core, retainDeleted+time.Second)
	recent := command.Records{Account: f.a} // they sort before the expired endpoint
	for i := range stepEndpoints {
		ep := fanout.Endpoint{ID: fanout.ID{0, byte(i >> 8), byte(i)}, App: app, Deleted: true, UpdatedAt: f.core.Now()}
		recent.Put(record.DeletedEndpoint.Key(app, ep.ID), record.DeletedEndpoint.Clear(&ep))
	}
	coretest.Commit(t, f.core, command.AppendRecords(nil, &recent))
	x := NewExpirer(f.Service)
	x.Step(t.Context(), coretest.State(f.core))
	if ep := must(f.EndpointOrDeleted(ctx, f.a, app, id)); !ep.Deleted || ep.UID != "e" || ep.Secrets != nil {
		t.Errorf("the deleted endpoint is %+v", ep)
	}
	x.Step(t.Context(), coretest.State(f.core))
	wantErr(t, errOf(f.EndpointOrDeleted(ctx, f.a, app, id)), fanout.ErrNotFound)
	equal(t, f.count(record.DeletedEndpoint.Range()), stepEndpoints)
}

func TestCachedSubscribersAllocateNothing(t *testing.T) {
	f := newFixture(t)
	f.newApp("shop")
	equal(t, testing.AllocsPerRun(100, func() { must(f.Subscribers(f.a, "shop")) }), 0)
}

func TestCreateAndItsReplyAreOneLogEntry(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	before := coretest.State(f.core).Applied()
	appReply := &fanout.Reply[fanout.App]{Hash: [16]byte{1}, Encode: func(app *fanout.App) []byte { return app.ID[:] }}
	app := must2(f.CreateAppWithReply(ctx, f.a, fanout.App{UID: "shop"}, false, appReply))
	wantErr(t, errOf(f.CreateAppWithReply(ctx, f.a, fanout.App{UID: "shop"}, false, appReply)), fanout.ErrConflict)
	epReply := &fanout.Reply[fanout.Endpoint]{Hash: [16]byte{2}, Encode: func(ep *fanout.Endpoint) []byte { return ep.ID[:] }}
	ep := must(f.CreateEndpointWithReply(ctx, f.a, app.ID, fanout.Endpoint{Target: coretest.Target}, epReply))
	equal(t, coretest.State(f.core).Applied(), before+2)
	equal(t, must2(f.Response(ctx, f.a, appReply.Hash)), app.ID[:])
	equal(t, must2(f.Response(ctx, f.a, epReply.Hash)), ep.ID[:])
}

func TestEndpointsOfAnApplicationHaveATotalSize(t *testing.T) {
	f := newFixture(t)
	f.opts.EndpointsPerApp = 1000
	app, large := f.newApp(""), fanout.Endpoint{Description: string(make([]byte, 63<<10))}
	must(f.newEndpoint(app, fanout.Endpoint{UID: "small"}))
	for range 64 {
		must(f.newEndpoint(app, large))
	}
	wantErr(t, errOf(f.newEndpoint(app, large)), fanout.ErrLimit)
	wantErr(t, errOf(f.patch(app, "small", func(ep *fanout.Endpoint) { ep.Description = large.Description })), fanout.ErrLimit)
	must(f.patch(app, "small", func(ep *fanout.Endpoint) { ep.Disabled = true }))
	must(f.newEndpoint(f.newApp(""), large))
}

func TestDeletedEndpointKeepsNoDescriptionOrMetadata(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	app := f.newApp("shop")
	ep := must(f.CreateEndpoint(ctx, f.a, app, fanout.Endpoint{Target: coretest.Target, Description: "ERP", Metadata: map[string]string{"k": "v"}}))
	wantErr(t, f.DeleteEndpoint(ctx, f.a, app, fanout.EndpointPrefix.Format(ep.ID)), nil)
	if got := must(f.EndpointOrDeleted(ctx, f.a, app, ep.ID)); got.Description != "" || len(got.Metadata) != 0 || got.Target != ep.Target {
		t.Errorf("the deleted endpoint is %+v", got)
	}
}

package catalog

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// lowerLimit changes a kind's limit for one test.
func lowerLimit[T any](t *testing.T, kind *record.Kind[T], limit int) {
	stated := kind.MaxCount
	if stated == 0 {
		t.Fatalf("%s has no limit", kind.One())
	}
	kind.MaxCount = limit
	t.Cleanup(func() { kind.MaxCount = stated })
}

func wantLimit(t *testing.T, err error, text string) {
	t.Helper()
	if !errors.Is(err, fanout.ErrLimit) || !strings.Contains(err.Error(), text) {
		t.Fatalf("error %v, want a limit with %q", err, text)
	}
}

func (f fixture) newType(name string) error {
	return errOf(f.CreateEventType(f.t.Context(), f.a, fanout.EventType{Name: name}))
}

func TestApplicationsAboveTheLimitStayUsable(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	for _, uid := range []string{"a", "b", "c"} {
		f.newApp(uid)
	}
	lowerLimit(t, record.App, 2)
	create := func(uid string) error { return errOf(f.CreateApp(ctx, f.a, fanout.App{UID: uid}, true)) }
	for term := range uint64(2) { // a new leader counts again
		f.core.SetTerm(1 + term)
		wantLimit(t, create("d"), "an account has at most 2 applications: delete one")
	}
	wantLimit(t, errOf(f.UpdateApp(ctx, f.a, "d", true, func(*fanout.App) error { return nil })), "at most 2")
	wantErr(t, create("a"), nil) // it exists
	must2(f.UpdateApp(ctx, f.a, "a", true, func(app *fanout.App) error { app.Name = "changed"; return nil }))
	wantErr(t, f.DeleteApp(ctx, f.a, "a"), nil)
	wantLimit(t, create("d"), "at most 2")
	wantErr(t, f.DeleteApp(ctx, f.a, "b"), nil)
	wantErr(t, create("d"), nil)
	wantLimit(t, create("e"), "at most 2")
}

// A refusingLog accepts no command.
type refusingLog struct{ core.Log }

func (refusingLog) AppendBatch(uint64, []core.Proposal) error { return core.ErrOverloaded }

func TestOnlyCommittedEventTypesCountEvenIfArchived(t *testing.T) {
	f := newFixture(t)
	lowerLimit(t, record.EventType, 1)
	log := f.core.Log
	f.core.Log = refusingLog{log}
	wantErr(t, f.newType("a"), core.ErrOverloaded)
	f.core.Log = log
	wantErr(t, f.newType("a"), nil)
	wantErr(t, f.DeleteEventType(t.Context(), f.a, "a", false), nil)
	wantLimit(t, f.newType("b"), "at most 1 event types: delete one first, with expunge=true")
	wantErr(t, f.newType("a"), nil)
	wantErr(t, f.DeleteEventType(t.Context(), f.a, "a", true), nil)
	wantErr(t, f.newType("b"), nil)
}

func TestStoredObjectsAreCountedInPartsAndOnlyOnce(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	const stored = 40
	for i := range stored { // three parts
		large := fanout.EventType{Name: "m" + strconv.Itoa(10+i), Schemas: make([]byte, partBytes/16)}
		c := command.Records{Account: f.a}
		c.Put(record.EventType.KeyOf(&large), record.EventType.Clear(&large))
		coretest.Commit(t, f.core, command.AppendRecords(nil, &c))
	}
	lowerLimit(t, record.EventType, stored+1)
	tally := f.tallies.get(tallyKey{f.a, record.EventType.Prefix, f.core.Term()})

	// Objects are created and deleted on both sides of the counted part.
	wantErr(t, f.newType("a"), nil)
	equal(t, tally.objects.Load(), 16+1)
	wantErr(t, f.DeleteEventType(ctx, f.a, "m10", true), nil)
	wantErr(t, f.DeleteEventType(ctx, f.a, "m49", true), nil)
	wantErr(t, f.newType("z"), nil)
	equal(t, tally.objects.Load(), 32)
	wantErr(t, f.newType("b"), nil)
	equal(t, tally.objects.Load(), stored+1)

	// Further refusals read no object: they do not notice that all are gone.
	c := command.Records{Account: f.a}
	c.DeleteRange(record.EventType.Range())
	coretest.Commit(t, f.core, command.AppendRecords(nil, &c))
	wantLimit(t, f.newType("c"), "at most 41")
}

func TestFullServerCreatesNoAccountForANewOrganization(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	f.maxAccounts = 2
	known := must(f.AccountOfOrg(ctx, fanout.ID{1}, true))
	wantLimit(t, errOf(f.AccountOfOrg(ctx, fanout.ID{2}, true)), "a server with 2 accounts")
	equal(t, must(f.AccountOfOrg(ctx, fanout.ID{1}, true)), known)
}

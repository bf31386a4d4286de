package catalog

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
	"github.com/harepost/harepost/engine/internal/objects/vault"
)

const retainDeleted = 72 * time.Hour

// A fixture is a Service with one account. Its state is verified when the test ends.
type fixture struct {
	*Service
	t testing.TB
	a account.ID
}

func newFixture(t testing.TB) fixture {
	c, ids := coretest.New(t), uint64(0)
	v := vault.New(c, nil)
	s := New(c, v, Options{
		EndpointsPerApp: 3,
		RetainDeleted:   retainDeleted,
		NewID: func() fanout.ID {
			ids++
			return fanout.IDOf(delivery.MakeID(delivery.Sequence(c.Now()), ids))
		},
		Covers:        func(_ account.ID, host string) bool { return host == coretest.Target.Host },
		CreateAccount: accounts.New(c, v, accounts.Options{}).CreateOrgAccount,
	})
	c.Log = invalidatingLog{c.Log, s}
	t.Cleanup(func() { equal(t, must(coretest.State(c).Verify()).Findings, nil) })
	return fixture{s, t, coretest.NewAccount(t, c)}
}

// An invalidatingLog updates the caches as the engine's applier does.
type invalidatingLog struct {
	core.Log
	service *Service
}

func (l invalidatingLog) AppendBatch(term uint64, batch []core.Proposal) error {
	if kind, r, _ := command.Parse(batch[len(batch)-1].Cmd); kind == command.KindRecords {
		defer l.service.Invalidate(new(must(command.ReadRecords(&r))))
	}
	return l.Log.AppendBatch(term, batch)
}

func (f fixture) newApp(uid string) fanout.ID {
	return must2(f.CreateApp(f.t.Context(), f.a, fanout.App{UID: uid}, false)).ID
}

func (f fixture) newEndpoint(app fanout.ID, ep fanout.Endpoint) (fanout.Endpoint, error) {
	ep.Target = coretest.Target
	return f.CreateEndpoint(f.t.Context(), f.a, app, ep)
}

func (f fixture) patch(app fanout.ID, ref string, change func(*fanout.Endpoint)) (fanout.Endpoint, error) {
	ep, _, err := f.UpdateEndpoint(f.t.Context(), f.a, app, ref, false, func(ep *fanout.Endpoint) error {
		change(ep)
		return nil
	})
	return ep, err
}

// count returns the number of the account's records in [lower, upper).
func (f fixture) count(lower, upper []byte) (n int) {
	wantErr(f.t, f.scan(f.a, lower, upper, false, func(_, _ []byte) (bool, error) {
		n++
		return true, nil
	}), nil)
	return n
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func must2[T any](v T, _ bool, err error) T { return must(v, err) }

// errOf returns the error among a call's results.
func errOf(results ...any) error {
	err, _ := results[len(results)-1].(error)
	return err
}

func wantErr(t testing.TB, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("error %v, want %v", got, want)
	}
}

func wantField(t *testing.T, err error, field string) {
	t.Helper()
	if got, ok := errors.AsType[*fanout.FieldError](err); !ok || got.Field != field {
		t.Fatalf("error %v, want one about the field %s", err, field)
	}
}

func equal[T any](t testing.TB, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

package engine

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/randtest"
)

// idleTarget is the target of endpoints that get no message.
var idleTarget = Target{URL: "http://localhost:9000/", Scheme: "http", Host: "localhost", Port: 9000, URI: "/"}

// succeeds fails the test if the last of a call's results is an error. Any goroutine may call it.
func succeeds(t testing.TB) func(results ...any) {
	return func(results ...any) {
		if err := results[len(results)-1]; err != nil {
			t.Helper()
			t.Error(err)
		}
	}
}

// addCatalogEndpoint creates an endpoint in the application with the given uid, creating that too.
func addCatalogEndpoint(t testing.TB, e *Engine, a AccountID, uid string, ep fanout.Endpoint) fanout.Endpoint {
	app, _, err := e.Catalog().CreateApp(t.Context(), a, fanout.App{UID: uid, Name: uid}, true)
	if ep.Target = idleTarget; err == nil {
		ep, err = e.Catalog().CreateEndpoint(t.Context(), a, app.ID, ep)
	}
	succeeds(t)(err)
	return ep
}

// churnUIDs are the uids that churnCatalog uses.
var churnUIDs = []string{"a", "b", "c"}

// churnCatalog makes random changes to a few applications and endpoints.
func churnCatalog(t *testing.T, e *Engine, a AccountID, seed uint64, changes int) {
	c, ctx, rng := e.catalog, t.Context(), rand.New(rand.NewPCG(seed, 1))
	for range changes {
		ref, uid := churnUIDs[rng.IntN(3)], churnUIDs[rng.IntN(3)]
		app, _, err := c.CreateApp(ctx, a, fanout.App{UID: ref}, true)
		switch n := rng.IntN(8); {
		case err != nil:
		case n == 0:
			err = c.DeleteApp(ctx, a, ref)
		case n == 1:
			err = c.DeleteEndpoint(ctx, a, app.ID, uid)
		case n < 4:
			_, _, err = c.UpdateApp(ctx, a, ref, true, func(app *fanout.App) error {
				app.UID = uid
				return nil
			})
		default:
			_, _, err = c.UpdateEndpoint(ctx, a, app.ID, uid, true, func(ep *fanout.Endpoint) error {
				ep.UID, ep.Target, ep.Rate = uid, idleTarget, rng.IntN(3)
				return nil
			})
		}
		if err != nil && !errors.Is(err, fanout.ErrNotFound) && !errors.Is(err, fanout.ErrConflict) {
			t.Error(err)
		}
	}
}

// dumpCatalog verifies the state, and returns an account's records and cached snapshots as text.
func dumpCatalog(t *testing.T, e *Engine, a AccountID) string {
	var text strings.Builder
	fmt.Fprintln(&text, dumpState(t, e))
	succeeds(t)(e.state().Records().Scan(a, nil, []byte{0xff}, false, func(key, value []byte) (bool, error) {
		fmt.Fprintf(&text, "%q %q\n", key, value)
		return true, nil
	}))
	for _, uid := range churnUIDs {
		snap, err := e.catalog.Subscribers(a, uid)
		fmt.Fprintln(&text, snap, err)
	}
	return text.String()
}

// One uid names one application, also in a race.
func TestCatalogRacesCreateOneObject(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	c, ctx, ok := e.catalog, t.Context(), succeeds(t)
	const racers, rounds = 8, 10
	var created atomic.Int64
	var secrets sync.Map
	var wg sync.WaitGroup
	for range racers {
		wg.Go(func() {
			secret, err := c.TokenSecret(ctx)
			ok(err)
			secrets.Store(string(secret), nil)
			a, err := c.AccountOfOrg(ctx, fanout.DefaultOrg, true)
			ok(err)
			for round := range rounds {
				uid := fmt.Sprint(round)
				ok(c.UpdateApp(ctx, a, uid, true, func(app *fanout.App) error {
					app.UID = uid
					app.Rate++
					return nil
				}))
				app, _, err := c.CreateApp(ctx, a, fanout.App{UID: "get-" + uid, Rate: racers}, true)
				ok(err)
				if _, err := c.CreateEndpoint(ctx, a, app.ID, fanout.Endpoint{UID: "e", Target: idleTarget}); !errors.Is(err, fanout.ErrConflict) {
					ok(err)
					created.Add(1)
				}
			}
		})
	}
	wg.Wait()
	page, err := c.Apps(ctx, e.Accounts().IDs()[0], fanout.Cursor[fanout.ID]{Limit: 250})
	if err != nil || len(e.Accounts().IDs()) != 1 || len(page.Items) != 2*rounds || created.Load() != rounds {
		t.Errorf("%d accounts, %d applications, %d endpoints, %v", len(e.Accounts().IDs()), len(page.Items), created.Load(), err)
	}
	for _, app := range page.Items {
		if app.Rate != racers {
			t.Errorf("application %s has %d of %d updates", app.UID, app.Rate, racers)
		}
	}
	for secret := range secrets.Range {
		if stored, err := c.StoredTokenSecret(ctx); secret != string(stored) {
			t.Errorf("a racer got a secret that is not stored: %v", err)
		}
	}
}

// One uid names one application, also across a power cut.
func TestCatalogSurvivesPowerCuts(t *testing.T) {
	t.Parallel()
	randtest.Each(t, 2, func(t *testing.T, seed uint64) {
		rng, fs := rand.New(rand.NewPCG(seed, 2)), vfs.NewCrashableMem()
		e := openEngine(t, testOptions(t, fs))
		a := newAccount(t, e)
		var acked []fanout.Endpoint
		for range 4 {
			var wg sync.WaitGroup
			for range 3 {
				seed := rng.Uint64()
				wg.Go(func() { churnCatalog(t, e, a, seed, 30) })
			}
			for range 1 + rng.IntN(10) {
				acked = append(acked, addCatalogEndpoint(t, e, a, fmt.Sprint(len(acked)), fanout.Endpoint{Rate: 1}))
				if rng.IntN(8) == 0 {
					succeeds(t)(e.state().FlushSoon())
				}
			}
			fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
			wg.Wait()
			closeEngine(t, e)
			e = openEngine(t, testOptions(t, fs))
			dumpState(t, e) // verifies the indexes
			for i := range acked {
				if snap, err := e.catalog.Subscribers(a, fmt.Sprint(i)); err != nil || !reflect.DeepEqual(snap.Endpoints, acked[i:i+1]) {
					t.Fatalf("application %d is %+v, %v, want the endpoint %+v", i, snap, err, acked[i])
				}
			}
		}
	})
}

// The follower catches up by log or by snapshot while its cache is full, and then becomes leader.
func TestCatalogIsTheSameOnEveryNode(t *testing.T) {
	t.Parallel()
	randtest.Each(t, 2, func(t *testing.T, seed uint64) {
		l := newSharedLog(seed)
		nodes, disks := []*member{l.member(), l.member()}, []vfs.FS{vfs.NewMem(), vfs.NewMem()}
		engines := []*Engine{openMember(t, nodes[0], disks[0]), openMember(t, nodes[1], disks[1])}
		nodes[0].lead(t)
		a := newAccount(t, engines[0])
		for round := range uint64(4) {
			leader, follower := round%2, 1-round%2
			nodes[follower].deliverUpTo(nodes[leader].last())
			dumpCatalog(t, engines[follower], a)
			var wg sync.WaitGroup
			for i := range uint64(3) {
				wg.Go(func() { churnCatalog(t, engines[leader], a, seed+3*round+i, 20) })
			}
			wg.Wait()
			succeeds(t)(engines[leader].jobs.AwaitErasures(t.Context())) // or it may write between the two dumps
			if round == 1 {
				index := snapshot(t, nodes[leader])
				copyState(t, nodes[leader], disks[leader], disks[follower])
				nodes[follower].restoreFrom(t, received, index)
			}
			nodes[follower].deliverUpTo(all)
			assertSame(t, "the follower", dumpCatalog(t, engines[follower], a), dumpCatalog(t, engines[leader], a))
			nodes[leader].follow(t)
			nodes[follower].lead(t)
		}
	})
}

// With a key file, no credential of an endpoint is written in clear text.
func TestCatalogSealsCredentials(t *testing.T) {
	t.Parallel()
	ctx, first, second := t.Context(), newKeyLine(t, "k1"), newKeyLine(t, "k2")
	for _, sealed := range []bool{false, true} {
		o := testOptions(t, vfs.NewCrashableMem())
		if sealed {
			o.Keyring = newKeyring(t, first)
		}
		e := openEngine(t, o)
		a := newAccount(t, e)
		want := addCatalogEndpoint(t, e, a, "shop", fanout.Endpoint{
			UID: "e", UserInfo: "user:password", Headers: []delivery.Header{{Name: "A", Value: "header-value"}},
		})
		secret, err := e.Catalog().TokenSecret(ctx)
		succeeds(t)(errors.Join(err, e.Catalog().SaveResponse(ctx, a, [16]byte{}, []byte("response-body"))))
		disk := o.FS.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{})
		for _, mark := range []string{want.UserInfo, want.Secrets[0].Text, "header-value", "response-body", string(secret)} {
			if files := holds(t, disk, "data", mark); (len(files) == 0) != sealed {
				t.Errorf("with encryption %t, %q is in the files %v", sealed, mark, files)
			}
		}
		// All stay readable when encryption is turned on, and when the master key is replaced.
		for _, lines := range [][]string{{first}, {second, first}, {second}} {
			closeEngine(t, e)
			o.Keyring = newKeyring(t, lines...)
			e = openEngine(t, o)
			got, err1 := e.Catalog().Endpoint(ctx, a, want.App, "e")
			gotSecret, err2 := e.Catalog().TokenSecret(ctx)
			response, _, err3 := e.Catalog().Response(ctx, a, [16]byte{})
			if !reflect.DeepEqual(got, want) || !bytes.Equal(gotSecret, secret) || string(response) != "response-body" {
				t.Fatalf("read %+v, %x and %q: %v", got, gotSecret, response, errors.Join(err1, err2, err3))
			}
		}
		succeeds(t)(e.Catalog().RotateSecret(ctx, a, want.App, "e", "", time.Hour, false))
		if strings.Contains(dumpCatalog(t, e, a), want.Secrets[0].Text) {
			t.Error("a changed endpoint keeps an earlier secret in clear text")
		}
	}
}

func TestDeletedAccountLosesItsCatalog(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	c, ctx, other := e.catalog, t.Context(), newAccount(t, e)
	a, err := c.AccountOfOrg(ctx, fanout.DefaultOrg, true)
	succeeds(t)(err)
	for _, owner := range []AccountID{a, other} {
		addCatalogEndpoint(t, e, owner, "shop", fanout.Endpoint{Rate: 1})
		succeeds(t)(c.Subscribers(owner, "shop"))
	}
	succeeds(t)(e.Accounts().Delete(ctx, a))
	if _, err := c.Subscribers(a, "shop"); !errors.Is(err, fanout.ErrNotFound) {
		t.Errorf("read after the deletion: %v", err)
	}
	awaitCondition(t, "the sweep", func() bool { return !e.state().Directory().IsDeleted(a) })
	if _, _, err := c.CreateApp(ctx, a, fanout.App{}, false); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("write after the deletion: %v", err)
	}
	dumpState(t, e) // reports records without an account
	succeeds(t)(c.Subscribers(other, "shop"))
	if again, err := c.AccountOfOrg(ctx, fanout.DefaultOrg, true); err != nil || again == a {
		t.Errorf("the organization got the account %s, %v, want a new one", again, err)
	}
}

func TestEndpointRateLimitsItsLane(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.SettingsPerAccount = 1
	e, ctx, ok := openEngine(t, o), t.Context(), succeeds(t)
	a := newAccount(t, e)
	addCatalogEndpoint(t, e, a, "shop", fanout.Endpoint{Rate: 1})
	ep := addCatalogEndpoint(t, e, a, "shop", fanout.Endpoint{Rate: 5})
	ref := DestinationRef{FlowKey: fanout.EndpointPrefix.Format(ep.ID)}
	ok(e.Destinations().Change(ctx, a, ref, DestinationChange{Paused: new(true)}))
	s := sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), "keeps the lane in the scheduler")
	s.Flow.Key = ref.FlowKey
	ok(e.Send(ctx, a, s))
	want := func(rate float64) {
		t.Helper()
		v, _ := e.dispatcher().Inspector().Lane(state.Lane{Account: a, Destination: delivery.FlowDestination(ref.FlowKey)})
		shown, err := e.Destinations().Matching(a, ref)
		if err != nil || v.Limits.Rate != rate || !v.Limits.Paused || shown[0].Rate != rate {
			t.Errorf("limits %+v, shown as %+v, %v, want a pause and the rate %g", v.Limits, shown, err, rate)
		}
	}
	want(5)
	ok(e.Destinations().Change(ctx, a, ref, DestinationChange{Rate: new(2.0)}))
	want(2)
	ok(e.Destinations().Change(ctx, a, ref, DestinationChange{Rate: new(9.0)}))
	closeEngine(t, e)
	e = openEngine(t, o)
	want(5)
	ok(e.Catalog().DeleteApp(ctx, a, "shop"))
	want(9)
}

func TestRepairRecordsAfterAnyLostEntry(t *testing.T) {
	t.Parallel()
	l, o := newSharedLog(1), testOptions(t, vfs.NewMem())
	m := l.member()
	o.Replica, o.Keyring = m, newKeyring(t, newKeyLine(t, "k1"))
	e := openEngine(t, o)
	m.lead(t)
	a := newAccount(t, e)
	churnCatalog(t, e, a, 1, 40)
	closeEngine(t, e)
	commands, broken := slices.Concat(l.entries...), 0
	for lost := range commands {
		st, err := state.Open("state", state.Options{FS: vfs.NewMem(), CacheBytes: 1 << 20, MemTableBytes: 256 << 10, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		for i, cmd := range commands {
			if i != lost {
				succeeds(t)(st.Apply([]state.Entry{{Index: uint64(i + 1), Command: cmd}}))
			}
		}
		endpoints := func() (n int) {
			succeeds(t)(st.Records().Scan(a, []byte("e"), []byte("f"), false, func(_, _ []byte) (bool, error) {
				n++
				return true, nil
			}))
			return n
		}
		before, err := st.Verify()
		want := endpoints()
		if command.Kind(commands[lost][1]) == command.KindPutDataKey {
			want = 0
		}
		succeeds(t)(errors.Join(err, st.RepairRecords()))
		if len(before.Findings) > 0 {
			broken++
		} else if got := endpoints(); got != want {
			t.Errorf("without command %d: %d endpoints remain, want %d", lost, got, want)
		}
		if after, err := st.Verify(); err != nil || len(after.Findings) > 0 {
			t.Errorf("without command %d: %v, %v", lost, after.Findings, err)
		}
		succeeds(t)(st.Close())
	}
	if broken == 0 {
		t.Error("no loss needed a repair")
	}
}

// BenchmarkCatalog creates applications with three endpoints each, and reads each of them once.
func BenchmarkCatalog(b *testing.B) {
	e, err := Open(b.TempDir(), Options{Transport: newTransport(b), DevLoopback: true, Logger: quiet})
	if err != nil {
		b.Fatal(err)
	}
	defer e.Close()
	a := newAccount(b, e)
	var apps atomic.Int64
	b.SetParallelism(32)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			uid := fmt.Sprint("customer-", apps.Add(1))
			for range 3 {
				addCatalogEndpoint(b, e, a, uid, fanout.Endpoint{})
			}
			succeeds(b)(e.catalog.Subscribers(a, uid))
		}
	})
	b.StopTimer()
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	b.ReportMetric(float64(memory.HeapAlloc)/(1<<20), "heap-MiB")
}

// passwordKind is a kind of object that only this test declares. An account has one.
var passwordKind = record.Declare(record.Kind[string]{
	Prefix: 0xfe, Name: "password", Plural: "passwords", Protocol: protocol.Newest, MaxCount: 1, MaxBytes: 100, Cached: true,
	Fields: func(c *codec.Coder, text *string) { c.Secret(func(c *codec.Coder) { c.String(text) }) },
})

func TestDeclaredKindIsSealedBackedUpCheckedAndErased(t *testing.T) {
	t.Parallel()
	const password = "the quick brown password"
	ctx, o := t.Context(), testOptions(t, vfs.NewMem())
	o.Keyring = newKeyring(t, newKeyLine(t, "k1"))
	e := openEngine(t, o)
	a := newAccount(t, e)
	succeeds(t)(catalog.ObjectsOf(e.catalog, passwordKind).Update(ctx, a, "", true, func(text *string, _ time.Time) error {
		*text = password
		return nil
	}))
	var archive bytes.Buffer
	b, err := e.Backup(ctx)
	succeeds(t)(err)
	succeeds(t)(errors.Join(b.Write(ctx, &archive), b.Close()))
	if files := holds(t, o.FS, "data", password); len(files) > 0 || bytes.Contains(archive.Bytes(), []byte(password)) {
		t.Errorf("the password is in clear text in the backup or in %v", files)
	}

	restored := testOptions(t, vfs.NewMem())
	restored.Keyring = o.Keyring
	unpack(t, restored.FS, "data", &archive)
	e = openEngine(t, restored)
	passwords := catalog.ObjectsOf(e.catalog, passwordKind)
	if got, err := passwords.Get(a, ""); got != password || e.RequiredProtocol() != Protocol {
		t.Errorf("restored %q, %v, with protocol %d", got, err, e.RequiredProtocol())
	}
	dumpState(t, e) // reports a record of an unknown kind

	succeeds(t)(e.Accounts().Delete(ctx, a))
	awaitCondition(t, "the sweep", func() bool { return !e.state().Directory().IsDeleted(a) })
	if _, err := passwords.Get(a, ""); !errors.Is(err, ErrNotFound) {
		t.Errorf("read after the deletion: %v", err)
	}
	dumpState(t, e) // reports a record without an account
}

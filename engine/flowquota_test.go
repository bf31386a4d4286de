package engine

import (
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/must"
)

var daily = Flow{Key: "daily", Quota: Quota{Limit: 3, Period: 24 * time.Hour}}

// awaitUsedUp waits until a destination's quota is all that delays it, and returns it.
func awaitUsedUp(t *testing.T, e *Engine, a AccountID, ref DestinationRef, pending int64) (d Destination) {
	t.Helper()
	awaitCondition(t, "the quota is used up", func() bool {
		list, err := e.Destinations().Matching(a, ref)
		must.NoError(t, err)
		d = list[0]
		return d.QuotaUsed == d.Quota.Limit && d.WaitingFor == "rate" && d.InFlight == 0 && d.Pending == pending
	})
	return d
}

// A period has no more attempts than its quota, also through a crash. The power fails while the quota's requests are
// running, so that no attempt has a record.
func TestQuotaIsNotGrantedAgainAfterAPowerCut(t *testing.T) {
	t.Parallel()
	j, fs := newJobServer(t), vfs.NewCrashableMem()
	o := testOptions(t, fs)
	o.DrainTimeout = time.Millisecond
	e := openEngine(t, o)
	a, ref := newAccount(t, e), DestinationRef{FlowKey: daily.Key}
	for range 5 {
		succeeds(t)(e.Send(t.Context(), a, inFlow(j.target, Flow{Key: daily.Key, Quota: Quota{Limit: 2, Period: 24 * time.Hour}})))
	}
	j.awaitRunning(t, 2)
	o.FS = fs.CrashClone(vfs.CrashCloneCfg{})
	before, err := e.Destinations().Matching(a, ref)
	must.NoError(t, errors.Join(err, e.Close()))
	j.hold.Store(false)

	step := stepClocks(&o)
	e = openEngine(t, o)
	if d := awaitUsedUp(t, e, a, ref, 5); j.started.Load() != 2 || !d.QuotaSince.Equal(before[0].QuotaSince) {
		t.Errorf("%d requests in the period since %v, want 2 since %v", j.started.Load(), d.QuotaSince, before[0].QuotaSince)
	}
	step(e, 24*time.Hour)
	if awaitUsedUp(t, e, a, ref, 3); j.started.Load() != 4 {
		t.Errorf("%d requests after a day, want 4", j.started.Load())
	}
}

func TestQuotaAndItsResetReachTheNextLeader(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	target := receiver(t, func(http.ResponseWriter, *http.Request) { requests.Add(1) })
	l := newSharedLog(1)
	m1, m2 := l.member(), l.member()
	e1, e2 := openMember(t, m1, vfs.NewMem()), openMember(t, m2, vfs.NewMem())
	m1.lead(t)
	a, ref := newAccount(t, e1), DestinationRef{FlowKey: daily.Key}
	for range 10 {
		succeeds(t)(e1.Send(t.Context(), a, inFlow(target, daily)))
	}
	awaitUsedUp(t, e1, a, ref, 7)
	succeeds(t)(e1.Destinations().Change(t.Context(), a, ref, DestinationChange{ResetQuota: true}))
	awaitUsedUp(t, e1, a, ref, 4)
	must.NoError(t, e1.Quiesce(t.Context()))
	m1.follow(t)
	m2.lead(t)
	if awaitUsedUp(t, e2, a, ref, 4); requests.Load() != 6 {
		t.Errorf("%d requests, want twice the quota", requests.Load())
	}
}

// A delivery that ends without a request uses nothing.
func TestQuotaOfAURLCountsOnlyRequests(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	target := receiver(t, func(http.ResponseWriter, *http.Request) { requests.Add(1) })
	o := testOptions(t, vfs.NewMem())
	e := openEngine(t, o)
	a, ref := newAccount(t, e), DestinationRef{Scheme: "http", Host: target.Host, Port: target.Port, Path: "/hook"}
	succeeds(t)(e.Destinations().Change(t.Context(), a, ref, DestinationChange{Quota: &daily.Quota}))
	expired := sendTo(target, "x")
	expired.ExpiresAt = time.Now().Add(-time.Hour)
	r, err := e.Send(t.Context(), a, expired)
	must.NoError(t, err)
	await(t, e, a, r.ID)
	for range 4 {
		succeeds(t)(e.Send(t.Context(), a, sendTo(target, "x")))
	}
	awaitUsedUp(t, e, a, ref, 1)
	must.NoError(t, e.Close())
	if awaitUsedUp(t, openEngine(t, o), a, ref, 1); requests.Load() != 3 {
		t.Errorf("%d requests, want 3", requests.Load())
	}
}

func TestLongestIdleFlowMakesSpaceForNewOne(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.SettingsPerAccount = 4
	step := stepClocks(&o)
	e := openEngine(t, o)
	a, target := newAccount(t, e), receiver(t, func(http.ResponseWriter, *http.Request) {})
	send := func(f Flow, qstash bool, delay time.Duration) error {
		s := inFlow(target, f)
		s.QStash.Enabled, s.NotBefore = qstash, e.Now().Add(delay)
		r, err := e.Send(t.Context(), a, s)
		if err == nil && delay == 0 {
			await(t, e, a, r.ID)
		}
		return err
	}
	must.NoError(t, errors.Join(
		send(Flow{Key: "of v1", Parallelism: 1, Rate: 100}, false, 0), send(daily, true, 0),
		send(Flow{Key: "waiting", Parallelism: 1}, true, 24*time.Hour), send(Flow{Key: "idle", Parallelism: 1}, true, 0),
	))
	must.NoError(t, e.Quiesce(t.Context()))
	e.Resume()
	step(e, 2*time.Minute)
	awaitCondition(t, "only one flow is active", func() bool {
		st := e.dispatcher().Counts()
		return st.Lanes+st.IdleLanes == 1
	})
	must.NoError(t, send(Flow{Key: "second of v1", Parallelism: 1}, false, time.Hour))
	must.Equal(t, "the limits of the two idle flows", [2]int{setFor(e, a, "of v1").Parallelism, setFor(e, a, "idle").Parallelism}, [2]int{0, 1})
	_, err := e.Destinations().Change(t.Context(), a, DestinationRef{FlowKey: "by hand"}, DestinationChange{Rate: new(1.0)})
	must.NoError(t, err)
	if err := send(Flow{Key: "one more", Parallelism: 1}, true, 0); !errors.Is(err, ErrTooMany) || setFor(e, a, "idle").Parallelism != 0 {
		t.Errorf("with no idle flow left: %v; the idle one is %+v", err, setFor(e, a, "idle"))
	}
	_, err = e.Destinations().Change(t.Context(), a, DestinationRef{Host: "example.com"}, DestinationChange{Paused: new(true)})
	must.NoError(t, err)
}

func TestBatchKeepsIdleFlowThatItUses(t *testing.T) {
	t.Parallel()
	used, added := Flow{Key: "used", Rate: 100}, Flow{Key: "added", Parallelism: 1}
	for name, flows := range map[string][]Flow{
		"with the same limits":   {used, added},
		"without limits":         {{Key: used.Key}, added},
		"after the new flow":     {added, {Key: used.Key}},
		"with only other limits": {added, {Key: used.Key, Parallelism: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := testOptions(t, vfs.NewMem())
			o.SettingsPerAccount = 2
			step := stepClocks(&o)
			e := openEngine(t, o)
			a, target := newAccount(t, e), receiver(t, func(http.ResponseWriter, *http.Request) {})
			for _, f := range []Flow{used, {Key: "unused", Rate: 100}} { // so "used" is idle for longer
				r, err := e.Send(t.Context(), a, inFlow(target, f))
				must.NoError(t, err)
				await(t, e, a, r.ID)
				must.NoError(t, e.Quiesce(t.Context()))
				e.Resume()
				step(e, 2*time.Minute)
				awaitCondition(t, "no flow is active", func() bool {
					st := e.dispatcher().Counts()
					return st.Lanes+st.IdleLanes == 0
				})
			}
			results := make([]SendResult, 2)
			e.SendBatch(t.Context(), a, []*Send{inFlow(target, flows[0]), inFlow(target, flows[1])}, results)
			must.NoError(t, errors.Join(results[0].Err, results[1].Err))
			must.Equal(t, "the rate of the flow in the batch", setFor(e, a, used.Key).Rate, used.Rate)
			must.Equal(t, "the rate of the other idle flow", setFor(e, a, "unused").Rate, 0)
			must.Equal(t, "the parallelism of the new flow", setFor(e, a, added.Key).Parallelism, 1)
		})
	}
}

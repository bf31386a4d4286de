package engine

import (
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/transport"
)

// A countingEgress counts its requests.
type countingEgress struct {
	Egress
	requests atomic.Int64
}

func (n *countingEgress) Do(req *transport.Request, res *transport.Result) {
	n.requests.Add(1)
	n.Egress.Do(req, res)
}

// restoreAs reopens the engine as a restore leaves it.
func (p *planner) restoreAs(hold lineage.Mode) {
	p.t.Helper()
	must.NoError(p.t, p.e.Close())
	f, err := p.opts.FS.Create("data/state/"+lineage.FileName, vfs.WriteCategoryUnspecified)
	must.NoError(p.t, err)
	now := p.clock.now().UTC().Truncate(time.Millisecond)
	must.NoError(p.t, errors.Join(json.NewEncoder(f).Encode(lineage.Lineage{ID: lineage.NewID(), RestoredAt: now, DataUntil: now, Mode: hold}), f.Close()))
	p.e = openEngine(p.t, p.opts)
}

func (p *planner) restart() {
	must.NoError(p.t, p.e.Close())
	p.e = openEngine(p.t, p.opts)
}

func (p *planner) lineageActions() (actions []audit.Action) {
	entries, _, err := p.e.trail.List(audit.Filter{Account: uint64(AllAccounts)}, audit.ID{}, 100)
	must.NoError(p.t, err)
	for _, e := range entries {
		if e.Action.Is("lineage") {
			actions = append([]audit.Action{e.Action}, actions...)
		}
	}
	return actions
}

// A server that was restored with --copy sends nothing.
func TestCopySendsNothingUntilItIsActivated(t *testing.T) {
	t.Parallel()
	var egress countingEgress
	withPlanner(t, "2027-01-01 08:59Z", func(o *Options) {
		egress.Egress, o.Transport = o.Transport, &egress
		o.Events.Target = new(targetOf(t, "http://127.0.0.1:9/events"))
	}, func(t *testing.T, p *planner) {
		s := p.send()
		s.NotBefore = p.clock.now().Add(time.Second)
		r, err := p.e.Send(t.Context(), p.a, s)
		must.NoError(t, err)
		p.put("nightly", "0 9 * * *")
		p.restoreAs(lineage.RequestedCopy)
		synctest.Sleep(10 * time.Minute)
		p.restart()
		synctest.Sleep(10 * time.Minute)

		_, sendErr := p.e.Send(t.Context(), p.a, p.send())
		_, inletErr := p.e.OpenInlet(p.a, "outbox")
		d, err := p.e.Delivery(t.Context(), p.a, r.ID, ReadOptions{})
		must.NoError(t, err)
		must.Equal(t, "requests, refusals, and what the delivery and the run wait for",
			[]any{egress.requests.Load(), errors.Is(sendErr, lineage.ErrCopy), errors.Is(inletErr, lineage.ErrCopy), d.WaitingFor, p.get("nightly").WaitingFor},
			[]any{int64(0), true, true, "copy", "copy"})
		must.Equal(t, "the account's conditions", p.e.conditions.List(condition.Scope{Account: uint64(p.a)}).Totals, map[*condition.Kind]int{condition.Copy: 1})

		for _, want := range []bool{true, false} {
			wasCopy, err := p.e.lineages.Activate(t.Context())
			must.Equal(t, "the activation", []any{wasCopy, err}, []any{want, nil})
		}
		synctest.Sleep(time.Minute)
		must.Equal(t, "requests for the send and the run", egress.requests.Load(), 2)
		p.restart()
		must.NoError(t, p.e.Ready())
		must.Equal(t, "the audit trail", p.lineageActions(), []audit.Action{audit.LineageRestored, audit.LineageActivated})
	})
}

func TestRestoredServerIsHeldOnlyIfItsOwnerLooks(t *testing.T) {
	t.Parallel()
	withPlanner(t, "2027-01-01 08:59Z", nil, func(t *testing.T, p *planner) {
		hold := func() lineage.Mode { return p.e.lineages.Current().Mode }
		p.restoreAs(lineage.CheckingOriginal)
		p.opts.BacksUp = true
		p.restart()
		must.Equal(t, "with a target that was added later", hold(), lineage.Active)

		synctest.Sleep(time.Second)
		p.restoreAs(lineage.CheckingOriginal)
		must.Equal(t, "with a target", hold(), lineage.CheckingOriginal)
		must.NoError(t, p.e.lineages.FinishCheck(t.Context(), lineage.OriginalAlive, ""))
		must.NoError(t, p.e.lineages.FinishCheck(t.Context(), lineage.Active, ""))
		p.opts.BacksUp = false
		p.restart()
		must.Equal(t, "once it has seen its original", hold(), lineage.OriginalAlive)
		must.Equal(t, "its error conditions", p.e.conditions.Local().Totals[condition.CopyHeld], 1)
	})
}

func TestServerWithASuccessorSendsNothingUntilItsCheckHasEnded(t *testing.T) {
	t.Parallel()
	var egress countingEgress
	withPlanner(t, "2027-01-01 08:59Z", func(o *Options) { egress.Egress, o.Transport = o.Transport, &egress }, func(t *testing.T, p *planner) {
		storeID, err := p.e.Catalog().EnsureStoreID(t.Context())
		must.NoError(t, err)
		p.opts.HasSuccessor = func(id, lineageID string) bool { return id == storeID && lineageID == "" }
		restartWithDueSend := func() {
			s := p.send()
			s.NotBefore = p.clock.now().Add(time.Second)
			_, err := p.e.Send(t.Context(), p.a, s)
			must.NoError(t, err)
			p.restart()
			synctest.Sleep(time.Minute)
		}
		expect := func(when string, mode lineage.Mode, requests int64) {
			t.Helper()
			synctest.Sleep(time.Minute)
			must.Equal(t, "the mode and the requests "+when, []any{p.e.lineages.Current().Mode, egress.requests.Load()}, []any{mode, requests})
		}
		restartWithDueSend()
		expect("during the check", lineage.CheckingSuccessor, 0)
		must.NoError(t, p.e.lineages.FinishCheck(t.Context(), lineage.Active, ""))
		expect("without a running successor", lineage.Active, 1)

		restartWithDueSend()
		must.NoError(t, p.e.lineages.FinishCheck(t.Context(), lineage.Replaced, ""))
		p.opts.HasSuccessor = nil
		p.restart()
		expect("once it is replaced", lineage.Replaced, 1)
		_, err = p.e.lineages.Activate(t.Context())
		must.NoError(t, err)
		expect("after its activation", lineage.Active, 2)
		must.Equal(t, "the audit trail", p.lineageActions(), []audit.Action{audit.LineageHeld, audit.LineageActivated})
	})
}

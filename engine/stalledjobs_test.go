package engine

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/test/must"
)

func jobConditions(e *Engine, a AccountID) []condition.Condition {
	l := e.conditions.List(condition.Scope{Account: uint64(a)})
	return l.Of(condition.JobStalled)
}

// stalledJobs returns the subjects of an account's conditions job_stalled.
func stalledJobs(e *Engine, a AccountID) (ids []string) {
	for _, c := range jobConditions(e, a) {
		ids = append(ids, c.Subject.ID)
	}
	return ids
}

func TestFailingJobIsStalledAlsoAfterRestartUntilItIsCanceled(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		j := newJob(t, s.e, s.a, JobChange, 7)
		j.Change = &Change{SetHeaders: []Header{{Name: "A"}}} // without its sealed value, which fails each step
		s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), command.AppendPutJob(nil, &j)))
		s.e.jobs.Wake()
		synctest.Sleep(30 * time.Second)
		must.Equal(t, "after a few failures", stalledJobs(s.e, s.a), nil)

		synctest.Sleep(time.Minute)
		before := jobConditions(s.e, s.a)
		if len(before) != 1 || before[0].Count != 7 || !before[0].Since.Equal(j.UpdatedAt) || before[0].Command != "harepost jobs get "+j.ID.String() {
			t.Fatalf("%+v", before)
		}
		must.Equal(t, "for another account", stalledJobs(s.e, newAccount(t, s.e)), nil)
		must.Equal(t, "stalled tasks", s.e.conditions.Local().Totals[condition.TaskStalled], 0)
		s.restart()
		synctest.Sleep(0)
		must.Equal(t, "after a restart", jobConditions(s.e, s.a), before)

		succeeds(t)(s.e.Jobs().CancelJob(t.Context(), s.a, j.ID))
		must.Equal(t, "after its cancellation", stalledJobs(s.e, s.a), nil)
	})
}

func TestJobThatWaitsForItsRateOrForSpaceIsNotStalled(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		expired(t, s.e, s.a, target, 200)
		j, err := s.e.Jobs().Start(t.Context(), s.a, JobReplay, Filter{}, 1)
		s.check(err)
		synctest.Sleep(90 * time.Second)
		must.Equal(t, "at its rate", stalledJobs(s.e, s.a), nil)
		refuse(s.e, command.KindControl, 0, ErrStorageFull)
		synctest.Sleep(90 * time.Second)
		must.Equal(t, "without space", []any{stalledJobs(s.e, s.a), s.job(j.ID).Status}, []any{[]string(nil), JobRunning})
	})
}

// A hangingLog does not return from a batch until it is released.
type hangingLog struct {
	core.Log
	release chan struct{}
}

func (l hangingLog) AppendBatch(term uint64, batch []Proposal) error {
	if kind, _, _ := command.Parse(batch[0].Cmd); kind == command.KindControl {
		<-l.release
	}
	return l.Log.AppendBatch(term, batch)
}

func TestJobIsStalledWhileAStepHangs(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s, release := newShop(t, nil), make(chan struct{})
		replaceLog(s.e, hangingLog{s.e.core.Log, release})
		j, err := s.e.Jobs().Start(t.Context(), s.a, JobCancel, Filter{}, 0)
		s.check(err)
		synctest.Sleep(11 * time.Minute)
		stalled := stalledJobs(s.e, s.a)
		close(release)
		s.awaitJobs()
		must.Equal(t, "before and after its end", [][]string{stalled, stalledJobs(s.e, s.a)}, [][]string{{j.ID.String()}, nil})
	})
}

func TestFailingErasureIsStalledUntilItResumes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		msg := s.create("secret")
		log := refuse(s.e, command.KindErase, 0, errRefusedByTest)
		s.check(s.e.Catalog().DeleteApp(t.Context(), s.a, "shop"))
		synctest.Sleep(2 * time.Minute)
		must.Equal(t, "while it fails", stalledJobs(s.e, s.a), []string{"erasure of " + fanout.AppPrefix.Format(s.app)})
		log.allowed.Store(1 << 20)
		synctest.Sleep(2 * time.Second)
		must.Equal(t, "afterwards", []any{stalledJobs(s.e, s.a), s.holdsPayload(msg)}, []any{[]string(nil), false})
	})
}

func TestMalformedErasureOfOneAccountStopsNoOther(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		first := shop{a: s.a, app: s.app}
		s.addApp()
		if s.a < first.a {
			s.a, s.app, first.a, first.app = first.a, first.app, s.a, s.app
		}
		msg, c := s.create("secret"), command.Records{Account: first.a}
		c.Put(record.ErasedApp.Key(first.app, msg), []byte("malformed"))
		s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), command.AppendRecords(nil, &c)))
		s.deleteAppRecord(record.Erasure{App: s.app, At: msg})
		s.restart()
		synctest.Sleep(2 * time.Minute)
		must.Equal(t, "the payload is left", s.holdsPayload(msg), false)
		must.Equal(t, "the conditions", []int{len(stalledJobs(s.e, first.a)), len(stalledJobs(s.e, s.a))}, []int{1, 0})
	})
}

package destinations

import (
	"cmp"
	"math"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// A delivery is late if it is unfinished lateAfter after it could first have gone. Age alone would warn of
// every burst and every short deploy, so a lane gets a warning only if one of two tests finds trouble:
//
//   - Tried: its late deliveries that keep failing outnumber what its random failures explain.
//   - Untried: a late delivery has not started, and the backlog keeps growing. Unless it waits at a
//     limit, it is enough that the backlog has not shrunk in trendTime.
//
// The warning ends when nothing is late, or neither test has found trouble for calmTime.
const (
	lateAfter   = 5 * time.Minute
	minFailures = 3
	trendTime   = 2 * time.Minute
	calmTime    = 5 * time.Minute

	// Random failures explain as many late deliveries as a minute has failures, up to maxRandomShare of
	// the attempts. At that share, an inbox has 27 late events for an allowance of 67. They explain no
	// delivery that has failed for maxRandomAge, or more often than chance would make one fail in
	// chanceHorizon. A send with frequent retries would otherwise be explained by its own failures.
	maxRandomShare = 0.1
	maxRandomAge   = 3 * time.Hour
	chanceHorizon  = 100 * 24 * time.Hour

	// countingTime is how long a new leader counts attempts before it trusts their share of failures.
	countingTime = 30 * time.Second
)

// Late describes a lane that has the condition deliveries_overdue.
type Late struct {
	Condition condition.Condition
	Endpoint  fanout.ID // zero for sends
	App       fanout.ID
	IsFailing bool   // the tried test has raised it
	Oldest    string // a sentence about the oldest late delivery
	EventType string // of that delivery, if it is a message that keeps failing
}

// LateLanes returns the lanes of an account that the last scan has found late. The caller must not change them.
func (s *Service) LateLanes(a account.ID) map[state.Lane]*Late {
	if all := s.late.Load(); all != nil {
		return (*all)[a]
	}
	return nil
}

// ReportLate is the condition.Reporter of late work.
func (r *Reporter) ReportLate(s *condition.Survey) error {
	for _, a := range r.core.AccountsOf(s) {
		for l, late := range r.LateLanes(a) {
			s.Examined(1)
			if s.HasApp(late.App) && !r.isStopped(l) {
				s.Add(late.Condition)
			}
		}
	}
	return nil
}

// A laneOwner says whose receiver a lane has.
type laneOwner struct {
	endpoint, app fanout.ID // zero for sends
	isCustomer    bool
	isGone        bool   // the endpoint is deleted or disabled, so its deliveries only wait for their end
	receiver      string // see condition.Condition.Receiver
}

func (r *Reporter) ownerOf(l state.Lane) laneOwner {
	name := r.NameOf(l)
	if !isOfEndpoint(name) {
		return laneOwner{receiver: name.String()}
	}
	o := laneOwner{isGone: true}
	o.endpoint, _ = fanout.EndpointPrefix.Parse(name.Text)
	o.app = r.sources.Catalog.AppOfEndpoint(l.Account, o.endpoint)
	if view, err := r.sources.Catalog.ViewByID(l.Account, o.app); err == nil {
		if ep := view.Endpoint(o.endpoint); ep != nil {
			o.isCustomer, o.isGone, o.receiver = view.IsCustomer(), ep.Disabled, lane.HostName(&ep.Target).Text
		}
	}
	return o
}

// A lateWatch follows a lane with a backlog from scan to scan.
type lateWatch struct {
	trend backlogTrend

	flight      state.Position // the oldest late attempt that was in flight
	flightSince time.Time

	troubleAt time.Time // when either test last found trouble
	failingAt time.Time // when the tried test last did
	warning   *Late     // nil if the lane has none
}

// judgeAll updates the watches from the tallies, and publishes the late lanes.
func (s *lateScan) judgeAll() error {
	s.watchedSince = cmp.Or(s.watchedSince, s.core.TrustedNow())
	explained := s.explainedLanes()
	watches, all := make(map[state.Lane]*lateWatch), make(map[account.ID]map[state.Lane]*Late)
	for l, t := range s.tallies {
		delete(s.tallies, l) // its memory is needed for the warnings, and this loop can take minutes
		if t.owner.isGone || s.isStopped(l) {
			continue
		}
		w := cmp.Or(s.lateWatches[l], new(lateWatch))
		watches[l] = w
		w.warning = s.judge(l, t, w, explained)
		if w.warning != nil {
			if all[l.Account] == nil {
				all[l.Account] = make(map[state.Lane]*Late)
			}
			all[l.Account][l] = w.warning
		}
		if err := s.pace(0); err != nil {
			return err
		}
	}
	s.lateWatches = watches
	s.late.Store(&all)
	return nil
}

// A laneName is a lane as conditions name it.
type laneName struct {
	account uint64
	name    string
}

// explainedLanes returns the lanes that have another warning.
func (r *Reporter) explainedLanes() map[laneName]bool {
	lanes := make(map[laneName]bool)
	for _, c := range r.sources.Watched() {
		switch c.Kind {
		case condition.DestinationFailing, condition.DestinationBehind:
			lanes[laneName{c.Subject.Account, c.Subject.ID}] = true
		case condition.OrderBlocked:
			if c.Code != "" { // its delivery is still retried, and so would be late too
				lanes[laneName{c.Subject.Account, c.Receiver}] = true
			}
		case condition.EndpointFailing, condition.EndpointBlocked:
			lanes[laneName{c.Subject.Account, lane.FlowPrefix + c.Subject.ID}] = true
		}
	}
	return lanes
}

// judge returns the warning that a lane has after this scan, or nil. Another warning only prevents a new
// one. Failure streaks come and go at a receiver that fails in part, and this warning would flap with them.
func (s *lateScan) judge(l state.Lane, t *tally, w *lateWatch, explained map[laneName]bool) *Late {
	now := s.core.TrustedNow()
	w.trend.note(t.backlog, t.untried.count > 0, now)
	hasCandidates := t.tried.count+t.untried.count > 0
	if !hasCandidates || w.warning == nil && explained[laneName{uint64(l.Account), s.NameOf(l).String()}] {
		return nil
	}

	v, _ := s.inspect().Lane(l)
	tried, untried := s.confirm(&t.tried, &v, now), s.confirm(&t.untried, &v, now)
	isFailing := tried.count > 0 && now.Sub(s.watchedSince) >= countingTime && !tried.areExplainedByChance(&v, now)
	isBackedUp := untried.count > 0 && (w.trend.keepsGrowing() || w.trend.hasNotShrunk() && !untried.oldest.isAtLimit(&v, now))
	hangs := w.noteFlight(&untried, now) && now.Sub(w.flightSince) >= s.timeLimit(untried.inFlight.row, &t.owner)+trendTime
	if isFailing {
		w.failingAt = now
	}
	if isFailing || isBackedUp || hangs {
		w.troubleAt = now
	}
	if now.Sub(w.troubleAt) >= calmTime {
		return nil
	}

	example := chooseExample(&tried, &untried, hangs)
	if example == nil { // all are excused for the moment, so the last description stays
		return w.warning
	}
	late := s.describeLate(l, &t.owner, max(tried.count+untried.count, 1), example)
	s.advise(late, example, &v, w.trend.growthPerSecond())
	late.IsFailing = now.Sub(w.failingAt) < calmTime
	if w.warning != nil {
		late.Condition.Since = w.warning.Condition.Since
	}
	return late
}

// chooseExample returns the delivery that a warning names, or nil if none is late.
func chooseExample(tried, untried *findings, hangs bool) *finding {
	switch {
	case hangs:
		return &untried.inFlight
	case untried.count > 0 && (tried.count == 0 || untried.oldest.since.Before(tried.oldest.since)):
		return &untried.oldest
	case tried.count > 0:
		return &tried.oldest
	}
	return nil
}

// noteFlight follows the oldest late attempt that is in flight, and reports whether there is one.
func (w *lateWatch) noteFlight(f *findings, now time.Time) bool {
	if f.inFlight.Position != w.flight {
		w.flight, w.flightSince = f.inFlight.Position, now
	}
	return w.flight != state.Position{}
}

// timeLimit returns how long an attempt of a delivery may take, including a stream.
func (r *Reporter) timeLimit(d *pendingRow, owner *laneOwner) time.Duration {
	if d.record.MayStreamLong() && !owner.isCustomer {
		return max(d.Timeout, r.sources.MaxStreamTime)
	}
	return d.Timeout
}

// areExplainedByChance reports whether a lane's random failures explain its late deliveries.
func (f *findings) areExplainedByChance(v *scheduler.LaneView, now time.Time) bool {
	// The late deliveries' own failures do not count, or a lone delivery would explain itself for a minute.
	otherFailures := max(v.Failures-f.justFailed, 0)
	failureShare := min(float64(otherFailures)/float64(max(v.Successes+v.Failures, 1)), maxRandomShare)
	failuresPerMinute := failureShare * v.Throughput * time.Minute.Seconds()

	// If each attempt failed with the chance maxRandomShare, this many deliveries would fail as often in
	// a row as the worst late delivery has, within chanceHorizon.
	chanceOfStreak := math.Pow(maxRandomShare, float64(f.maxFailures))
	expectedStreaks := chanceOfStreak * v.Throughput * chanceHorizon.Seconds()

	return float64(f.count) <= failuresPerMinute && expectedStreaks >= 1 && now.Sub(f.oldest.since) < maxRandomAge
}

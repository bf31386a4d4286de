package meter

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/wal"
)

// Metrics holds the engine's counters and histograms.
type Metrics struct {
	Set *metrics.Set

	Accepted   *metrics.Counter
	Duplicates *metrics.Counter

	DroppedDuplicates *metrics.Counter // see Engine.NoteDroppedDuplicate
	refusals          [RefusedInvalid + 1]*metrics.Counter
	attempts          [delivery.OutcomeRejected + 1]*metrics.Counter
	finished          [delivery.Canceled + 1]*metrics.Counter
	control           [job.Change + 1]struct{ changed, skipped *metrics.Counter }
	dropped           [DroppedBodies + 1]struct{ passes, bytes *metrics.Counter }
	overBudget        [len(budgetParts)]*metrics.Counter
	InFlight          atomic.Int64
	Dead              atomic.Int64 // dead letters and rejected deliveries, excluding the operator's events and customers' messages

	Messages          *metrics.Counter
	MessageDeliveries *metrics.Counter
	Unsent            *metrics.Counter // messages that were accepted without a delivery
	Polled            *metrics.Counter // messages that polls have returned
	Filtered          *metrics.Counter // endpoints that a message has skipped for their payload filter
	EndpointsDisabled *metrics.Counter
	OperationalLost   *metrics.Counter
	EventsDropped     *metrics.Counter

	CallbacksLost                      *metrics.Counter
	wholeCallbacks, truncatedCallbacks *metrics.Counter

	scriptsSent, scriptsCanceled, scriptsFailed, scriptsOverrun, scriptsBusy *metrics.Counter
	tokensIssued, tokensFailed                                               *metrics.Counter

	keptConns, resumedConns, newConns, resent *metrics.Counter

	attemptSeconds *metrics.PrometheusHistogram
	syncSeconds    *metrics.PrometheusHistogram
	commitEntries  *metrics.PrometheusHistogram
	commitBytes    *metrics.PrometheusHistogram
}

// Refusal is the reason why a send was refused.
type Refusal int

// Values of Refusal.
const (
	RefusedRate Refusal = iota
	RefusedTarget
	RefusedSuspended
	RefusedOverload
	RefusedStorage
	RefusedInvalid
)

// DropReason is the reason why retention dropped data.
type DropReason int

// Values of DropReason.
const (
	DroppedForAge DropReason = iota
	DroppedForSize
	DroppedBodies
)

// BudgetPart is a part of a customer's budget.
type BudgetPart int

// Values of BudgetPart.
const (
	BudgetRequests BudgetPart = iota
	BudgetTasks
	BudgetResponses
)

var budgetParts = [...]string{BudgetRequests: "requests", BudgetTasks: "tasks", BudgetResponses: "responses"}

func (p BudgetPart) String() string { return budgetParts[p] }

var (
	secondsBuckets     = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60, 300, 900, 3600, 7200}
	syncBuckets        = []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 5}
	commitEntryBuckets = []float64{1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 4096}
	commitBytesBuckets = []float64{512, 4096, 16384, 65536, 262144, 1048576, 4194304}
)

// New returns zeroed metrics, registered in a new set.
func New() *Metrics {
	set := metrics.NewSet()
	m := &Metrics{
		Set:               set,
		Accepted:          set.NewCounter("harepost_sends_accepted_total"),
		Duplicates:        set.NewCounter("harepost_sends_duplicate_total"),
		DroppedDuplicates: set.NewCounter("harepost_sends_duplicate_dropped_total"),
		attemptSeconds:    set.NewPrometheusHistogramExt("harepost_attempt_duration_seconds", secondsBuckets),
		syncSeconds:       set.NewPrometheusHistogramExt("harepost_log_sync_duration_seconds", syncBuckets),
		commitEntries:     set.NewPrometheusHistogramExt("harepost_log_commit_entries", commitEntryBuckets),
		commitBytes:       set.NewPrometheusHistogramExt("harepost_log_commit_bytes", commitBytesBuckets),

		Messages:          set.NewCounter("harepost_messages_accepted_total"),
		MessageDeliveries: set.NewCounter("harepost_message_deliveries_total"),
		Polled:            set.NewCounter("harepost_polled_messages_total"),
		Unsent:            set.NewCounter("harepost_messages_without_deliveries_total"),
		EndpointsDisabled: set.NewCounter("harepost_endpoints_disabled_total"),
		OperationalLost:   set.NewCounter("harepost_operational_webhooks_lost_total"),
		EventsDropped:     set.NewCounter("harepost_operator_events_dropped_total"),

		wholeCallbacks:     set.NewCounter(`harepost_callbacks_total{result="whole"}`),
		truncatedCallbacks: set.NewCounter(`harepost_callbacks_total{result="truncated"}`),
		CallbacksLost:      set.NewCounter(`harepost_callbacks_total{result="lost"}`),

		Filtered:        set.NewCounter("harepost_deliveries_filtered_total"),
		scriptsSent:     set.NewCounter(`harepost_transformations_total{result="applied"}`),
		scriptsCanceled: set.NewCounter(`harepost_transformations_total{result="canceled"}`),
		scriptsFailed:   set.NewCounter(`harepost_transformations_total{result="failed"}`),
		scriptsOverrun:  set.NewCounter(`harepost_transformations_total{result="over_limit"}`),
		scriptsBusy:     set.NewCounter(`harepost_transformations_total{result="deferred"}`),
		tokensIssued:    set.NewCounter(`harepost_token_requests_total{result="success"}`),
		tokensFailed:    set.NewCounter(`harepost_token_requests_total{result="failure"}`),

		keptConns:    set.NewCounter(`harepost_attempt_connections_total{connection="kept"}`),
		resumedConns: set.NewCounter(`harepost_attempt_connections_total{connection="resumed"}`),
		newConns:     set.NewCounter(`harepost_attempt_connections_total{connection="new"}`),
		resent:       set.NewCounter("harepost_requests_resent_total"),
	}
	for r, word := range [...]string{RefusedRate: "rate_limit", RefusedTarget: "target", RefusedSuspended: "suspended", RefusedOverload: "overload", RefusedStorage: "storage", RefusedInvalid: "invalid"} {
		m.refusals[r] = set.NewCounter(fmt.Sprintf(`harepost_sends_refused_total{reason=%s}`, phrase.MetricLabel(word)))
	}
	for o := delivery.OutcomeDelivered; o <= delivery.OutcomeRejected; o++ {
		m.attempts[o] = set.NewCounter(fmt.Sprintf(`harepost_attempts_total{outcome=%s}`, phrase.MetricLabel(o)))
	}
	for s := delivery.Delivered; s <= delivery.Canceled; s++ {
		m.finished[s] = set.NewCounter(fmt.Sprintf(`harepost_deliveries_finished_total{status=%s}`, phrase.MetricLabel(s)))
	}
	for _, k := range []job.Kind{job.Replay, job.Cancel, job.Purge, job.Change} {
		m.control[k].changed = set.NewCounter(fmt.Sprintf(`harepost_deliveries_controlled_total{kind=%s,result="changed"}`, phrase.MetricLabel(k)))
		m.control[k].skipped = set.NewCounter(fmt.Sprintf(`harepost_deliveries_controlled_total{kind=%s,result="skipped"}`, phrase.MetricLabel(k)))
	}
	for r, word := range [...]string{DroppedForAge: "age", DroppedForSize: "size", DroppedBodies: "body_age"} {
		m.dropped[r].passes = set.NewCounter(fmt.Sprintf(`harepost_retention_passes_total{reason=%s}`, phrase.MetricLabel(word)))
		m.dropped[r].bytes = set.NewCounter(fmt.Sprintf(`harepost_retention_dropped_bytes_total{reason=%s}`, phrase.MetricLabel(word)))
	}
	for p, word := range budgetParts {
		m.overBudget[p] = set.NewCounter(fmt.Sprintf(`harepost_customer_budget_exceeded_total{part=%s}`, phrase.MetricLabel(word)))
	}
	return m
}

// CountOverBudget counts a refused request, a delayed step of a task, or a shortened response.
func (m *Metrics) CountOverBudget(p BudgetPart) { m.overBudget[p].Inc() }

// CountRefusal counts a refused send.
func (m *Metrics) CountRefusal(r Refusal) { m.refusals[r].Inc() }

// CountRefusals counts n refused sends.
func (m *Metrics) CountRefusals(r Refusal, n int) { m.refusals[r].Add(n) }

// CountControl counts the deliveries affected by a replay, a cancellation, a purge or a change.
func (m *Metrics) CountControl(k job.Kind, changed, skipped int) {
	m.control[k].changed.Add(changed)
	m.control[k].skipped.Add(skipped)
	if k == job.Cancel {
		m.finished[delivery.Canceled].Add(changed)
	}
}

// ObserveAttempt records the latency of an attempt, and how it got its connection if it had one.
func (m *Metrics) ObserveAttempt(a *delivery.Attempt, connected bool) {
	m.attemptSeconds.Update(a.Latency.Seconds())
	if a.Timing.Resent {
		m.resent.Inc()
	}
	switch {
	case !connected:
	case a.Timing.Reused:
		m.keptConns.Inc()
	case a.Timing.Resumed:
		m.resumedConns.Inc()
	default:
		m.newConns.Inc()
	}
}

// ObserveCommit records the size and sync time of a log commit.
func (m *Metrics) ObserveCommit(c wal.Commit) {
	m.syncSeconds.Update(c.Sync.Seconds())
	m.commitEntries.Update(float64(c.Entries))
	m.commitBytes.Update(float64(c.StoredBytes))
}

// CountAttempt counts a recorded attempt, and its delivery if the new status is final.
func (m *Metrics) CountAttempt(outcome delivery.Outcome, status delivery.Status) {
	m.attempts[outcome].Inc()
	m.CountEnd(status)
}

// CountEnd counts a delivery if its new status is final.
func (m *Metrics) CountEnd(status delivery.Status) {
	if status.Final() {
		m.finished[status].Inc()
	}
}

// CountScript counts the run of an endpoint's script that has ended with err.
func (m *Metrics) CountScript(canceled bool, err error) {
	switch failure, _ := errors.AsType[*script.Failure](err); {
	case errors.Is(err, script.ErrBusy):
		m.scriptsBusy.Inc()
	case failure != nil && failure.Overruns > 0:
		m.scriptsOverrun.Inc()
	case err != nil:
		m.scriptsFailed.Inc()
	case canceled:
		m.scriptsCanceled.Inc()
	default:
		m.scriptsSent.Inc()
	}
}

// CountTokenRequest counts a request to an OAuth2 server.
func (m *Metrics) CountTokenRequest(succeeded bool) {
	if succeeded {
		m.tokensIssued.Inc()
	} else {
		m.tokensFailed.Inc()
	}
}

// CountCallback counts a callback that was created, also as an accepted send.
func (m *Metrics) CountCallback(truncated bool) {
	m.Accepted.Inc()
	if truncated {
		m.truncatedCallbacks.Inc()
	} else {
		m.wholeCallbacks.Inc()
	}
}

// CountDrop counts a retention pass that dropped about diskBytes.
func (m *Metrics) CountDrop(why DropReason, diskBytes int64) {
	m.dropped[why].passes.Inc()
	m.dropped[why].bytes.Add(int(diskBytes))
}

package engine

import (
	"errors"
	"io"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/internal/views/stats"
	"github.com/harepost/harepost/scheduler"
)

// registerGauges adds the metrics that are read at each scrape. None reads the backlog.
func (e *Engine) registerGauges() {
	m := e.core.Metrics
	gauge := func(name string, value func() float64) { m.Set.NewGauge(name, value) }
	gauge("harepost_sends_waiting", func() float64 { return float64(e.gate.Queued()) })
	gauge("harepost_attempts_in_flight", func() float64 { return float64(m.InFlight.Load()) })
	gauge("harepost_company_dead_letters_total", func() float64 { return float64(m.Dead.Load()) })
	gauge("harepost_jobs_running", func() float64 { return float64(e.state().CountRunningJobs()) })
	gauge("harepost_deliveries_pending", func() float64 { return float64(e.state().ShownPending(account.All)) })
	gauge("harepost_deliveries_in_memory", func() float64 { return float64(e.state().InMemory()) })
	gauge("harepost_data_bytes", func() float64 {
		u, _ := e.DiskUsage() // zero once the engine is closed
		return float64(u.DataBytes)
	})
	gauge("harepost_disk_free_bytes", func() float64 {
		u, _ := e.DiskUsage()
		return float64(u.FreeBytes)
	})
	gauge("harepost_data_limit_bytes", func() float64 { return float64(e.opts.MaxDataBytes) })
	gauge("harepost_state_damaged_files", func() float64 { return float64(e.DamagedFiles()) })
	gauge("harepost_duplicate_filter_bytes", func() float64 { n, _, _ := e.state().DuplicateFilter(); return float64(n) })
	gauge(`harepost_duplicate_lookups_total{result="spared"}`, func() float64 { _, n, _ := e.state().DuplicateFilter(); return float64(n) })
	gauge(`harepost_duplicate_lookups_total{result="read"}`, func() float64 { _, _, n := e.state().DuplicateFilter(); return float64(n) })
	gauge("harepost_script_processes_lost_total", func() float64 { return float64(e.attempts.Scripts.Pool.Lost()) })
	gauge("harepost_clock_leap_seconds", func() float64 { return e.ClockLeap().Seconds() })
	gauge("harepost_erased_data_age_seconds", func() float64 { return e.scrubber.Age().Seconds() })
	for _, cause := range core.OutageCauses {
		gauge(`harepost_outage{cause="`+string(cause)+`"}`, func() float64 {
			if core.IndexOfOutage(e.Outages(), cause) >= 0 {
				return 1
			}
			return 0
		})
	}
	gauge("harepost_log_bytes", func() float64 { return float64(e.log.Bytes()) })
	gauge("harepost_oldest_due_delivery_age_seconds", func() float64 {
		_, age := e.dispatcher().Stats()
		return age.Seconds()
	})
	count := func(name string, of func(scheduler.Stats) int64) {
		gauge(name, func() float64 { return float64(of(e.dispatcher().Counts())) })
	}
	count("harepost_attempts_long", func(st scheduler.Stats) int64 { return int64(st.Long) })
	count("harepost_destinations", func(st scheduler.Stats) int64 { return int64(st.Lanes) })
	count("harepost_scheduler_items", func(st scheduler.Stats) int64 { return int64(st.Items) })
	count("harepost_attempt_payload_bytes", func(st scheduler.Stats) int64 { return st.PayloadBytes })
	count(`harepost_attempts_deferred{reason="payload_bytes"}`, func(st scheduler.Stats) int64 { return int64(st.DeferredForPayload) })
	count(`harepost_attempts_deferred{reason="application"}`, func(st scheduler.Stats) int64 { return int64(st.DeferredForGroup) })
	count(`harepost_attempts_deferred{reason="handshake"}`, func(st scheduler.Stats) int64 { return int64(st.DeferredForHandshake) })
}

// countEndpoints is a stats.GaugeCount.
func (e *Engine) countEndpoints() ([]stats.Gauge, error) {
	n, err := e.catalog.CountEndpoints()
	return []stats.Gauge{
		{Series: `harepost_endpoints{state="enabled"}`, Value: n.Enabled},
		{Series: `harepost_endpoints{state="disabled"}`, Value: n.Disabled},
		{Series: "harepost_applications_with_endpoints", Value: n.Apps},
	}, err
}

// countFailingEndpoints is a stats.GaugeCount.
func (e *Engine) countFailingEndpoints() ([]stats.Gauge, error) {
	endpoints, apps, err := e.customers.CountFailing()
	return []stats.Gauge{
		{Series: "harepost_endpoints_failing", Value: endpoints},
		{Series: "harepost_applications_failing", Value: apps},
	}, err
}

// countFailingSchedules is a stats.GaugeCount.
func (e *Engine) countFailingSchedules() ([]stats.Gauge, error) {
	n, err := e.schedules.CountFailing()
	return []stats.Gauge{{Series: "harepost_schedules_failing", Value: n}}, err
}

// WriteMetrics writes the engine's metrics in Prometheus text format.
func (e *Engine) WriteMetrics(w io.Writer) {
	e.core.Metrics.Set.WritePrometheus(w)
	e.run.WriteMetrics(w)
	e.destinations.WriteMetrics(w)
	e.customers.WriteMetrics(w)
	e.writeConditionMetrics(w)
	e.census.WriteMetrics(w)
	e.queues.WriteMetrics(w)
}

// CountInvalid counts sends that were refused for what they ask. The engine itself counts those that it
// refuses for their target, a suspension, a rate limit, overload or storage.
func (e *Engine) CountInvalid(sends int) { e.core.Metrics.CountRefusals(meter.RefusedInvalid, sends) }

// countOverload counts a refused send if err is ErrOverloaded or ErrStorageFull.
func (e *Engine) countOverload(err error) {
	if errors.Is(err, core.ErrDiskFull) || errors.Is(err, ErrStorageFull) {
		e.outlook.NoteRefusal()
	}
	switch {
	case errors.Is(err, ErrOverloaded):
		e.core.Metrics.CountRefusal(meter.RefusedOverload)
	case errors.Is(err, ErrStorageFull):
		e.core.Metrics.CountRefusal(meter.RefusedStorage)
	}
}

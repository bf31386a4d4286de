package engine

import (
	"context"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/internal/upkeep/retention"
)

// addTasks gives the runner all background work of the engine.
func (e *Engine) addTasks() {
	e.run.Add(e.jobs.Task(), e.events.Task(), e.lineages.Task())

	// Upkeep.
	e.run.Add(
		runner.Task{Name: "disk_check", Every: checkInterval, Step: runner.Periodic(e.checkDisk)},
		runner.Task{Name: "protocol_upgrade", Every: time.Second, Leader: true, Step: runner.Periodic(e.upgradeFanOut)},
		runner.Task{Name: "record_retention", Every: retention.Interval, Leader: true, Step: runner.Reading(e.core, catalog.NewExpirer(e.catalog).Step)},
		runner.Task{Name: "key_use", Every: time.Minute, Step: runner.Periodic(e.accounts.SaveLastUseIfDue)},
		runner.Task{Name: "admission", Every: time.Second, Step: runner.Infallible(e.gate.Tidy)},
		runner.Task{Name: "idle_workers", Every: time.Minute, Step: runner.Infallible(func() { e.dispatcher().Trim() })},
		e.quota.Task(e.compacted.Load), e.compactor.Task(e.compacted.Load), e.scrubber.Task(), e.schedules.Task(),
		e.customers.BlockedTask(e.opts.FanOut.DisableAfter, e.attempts.Monitor.DisableBlocked),
	)
	e.run.Add(slices.Concat(e.retention.Tasks(), e.trail.Tasks(), e.timecheck.Tasks())...)

	// Metrics and statistics.
	e.run.Add(
		runner.Task{Name: "destination_scan", Every: destinations.MetricsInterval, Step: runner.Infallible(func() {
			e.destinations.UpdateMetrics()
			e.customers.UpdateMetrics()
		})},
		runner.Task{Name: "queue_scan", Every: destinations.MetricsInterval, Step: runner.Periodic(func(context.Context) error { return e.queues.UpdateMetrics() })},
		e.census.Task("endpoint_count", e.countEndpoints),
		e.census.Task("failing_endpoint_count", e.countFailingEndpoints),
		e.census.Task("failing_schedule_count", e.countFailingSchedules),
		e.stats.Task(),
	)
}

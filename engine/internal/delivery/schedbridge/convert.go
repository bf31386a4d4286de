package schedbridge

import (
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/scheduler"
)

// Time converts t to the scheduler's milliseconds.
func Time(t time.Time) scheduler.Time { return scheduler.Time(t.UnixMilli()) }

// WallTime is the inverse of Time.
func WallTime(t scheduler.Time) time.Time { return time.UnixMilli(int64(t)).UTC() }

// WallTimeOrZero converts a scheduler time, and maps 0 to the zero Time.
func WallTimeOrZero(t scheduler.Time) time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(t)).UTC()
}

// LaneKey returns the scheduler's key for a lane.
func LaneKey(l state.Lane) scheduler.LaneKey {
	return scheduler.LaneKey{Account: uint64(l.Account), Destination: l.Destination}
}

// StateLane is the inverse of LaneKey.
func StateLane(k scheduler.LaneKey) state.Lane {
	return state.Lane{Account: account.ID(k.Account), Destination: k.Destination}
}

// Position converts a position in a disk queue to the scheduler's type.
func Position(p state.Position) scheduler.Position {
	return scheduler.Position{Due: scheduler.Time(p.Due), ID: scheduler.ID(p.ID), Attempt: p.Attempt}
}

// StatePosition is the inverse of Position.
func StatePosition(p scheduler.Position) state.Position {
	return state.Position{Due: int64(p.Due), ID: delivery.ID(p.ID), Attempt: p.Attempt}
}

// Item converts a queue position into an attempt to schedule. The disk queue stores only
// the attempt number, so a replay read from it is classed as a retry.
func Item(p state.Position, url uint64, unpaced bool) scheduler.Item {
	it := scheduler.Item{ID: scheduler.ID(p.ID), Due: scheduler.Time(p.Due), Attempt: p.Attempt, Unpaced: unpaced, URL: url}
	if p.Attempt > 1 {
		it.Class = scheduler.Retry
	}
	return it
}

// Limits converts a setting into the scheduler's limits.
func Limits(set *lane.Setting) scheduler.LaneLimits {
	quota := scheduler.Quota{Starts: int32(set.Quota.Limit), Seconds: int32(set.Quota.Period / time.Second)}
	return scheduler.LaneLimits{Parallelism: set.Parallelism, Rate: set.Rate, Paused: set.Paused, Quota: quota}
}

// QuotaUsage converts a stored usage to the scheduler's type.
func QuotaUsage(u lane.Usage) scheduler.QuotaUsage {
	return scheduler.QuotaUsage{Period: u.Period, Since: scheduler.Time(u.Since), Starts: int32(u.Attempts)}
}

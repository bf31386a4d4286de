package destinations

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/internal/quota"
	"github.com/harepost/harepost/scheduler"
)

// A behindLog warns of the destinations that are behind, at a bounded rate.
type behindLog struct {
	all  *quota.Limiter[struct{}]
	each *quota.Limiter[limitOfLane]
}

// A limitOfLane is the key by which the warning is rate-limited. It includes the lane's concurrency
// limit, so that a lane that is still behind after its limit was raised is logged again.
type limitOfLane struct {
	lane  scheduler.LaneKey
	limit int
}

// newBehindLog returns a log that names each destination at most once an hour. After ten
// destinations, it names one a minute, so that many slow receivers do not flood the log.
func newBehindLog() behindLog {
	return behindLog{
		all:  quota.New[struct{}](quota.Rate{Burst: 10, Units: 1, Interval: time.Minute}),
		each: quota.New[limitOfLane](quota.Rate{Burst: 1, Units: 1, Interval: time.Hour}),
	}
}

// write logs the destinations whose turn it is. It begins with the busiest that have the default
// limit, because a configured one may be meant to delay.
func (l *behindLog) write(c *core.Core, behind map[scheduler.LaneKey]*Behind, now time.Time) {
	keys := slices.SortedFunc(maps.Keys(behind), func(x, y scheduler.LaneKey) int {
		a, b := behind[x], behind[y]
		return cmp.Or(cmp.Compare(a.LimitSource(), b.LimitSource()), cmp.Compare(b.Arrivals, a.Arrivals))
	})
	for _, k := range keys {
		b := behind[k]
		if l.all.Wait(struct{}{}, 1, now) > 0 {
			return
		}
		if l.each.Take(limitOfLane{k, b.Limit}, 1, now) > 0 {
			continue
		}
		l.all.Charge(struct{}{}, 1, now)
		text := "a healthy destination falls behind because of --destination-concurrency: run the command, if the receiver can handle more"
		if b.Configured {
			text = "a healthy destination falls behind because of its own parallelism: run the command, unless that limit is intended"
		}
		if b.NeedsSlots {
			text += "; also raise --max-in-flight"
		}
		logger := c.Logger
		if r := c.CustomerOf(b.account, b.name.String()); r != nil {
			logger = logger.With("application", r.App.ID).With(r.LogArgs()...)
		}
		logger.Warn(text, "account", b.account, "destination", b.name.String(), "limit", b.Limit,
			"arrivals_per_second", math.Round(b.Arrivals*10)/10, "attempts_per_second", math.Round(b.Throughput*10)/10,
			"latency", b.Latency.Round(time.Millisecond), "command", b.Command(true), "destinations_behind", len(behind))
	}
}

package space

import (
	"math"
	"sort"
	"time"
)

const (
	// A disk that will be full within noticeTime gets a notice, and within warningTime a warning.
	noticeTime  = 90 * day
	warningTime = 7 * day

	// Either needs growth that has lasted for 1/lastingPart of the time that is left, or for a day.
	lastingPart = 10

	// forecastDays is how far a forecast looks ahead.
	forecastDays = 365
)

// A Forecast says where the present growth of the data leads. Each node measures its own, anew after a start.
type Forecast struct {
	Measured    time.Duration // the time over which the growth was measured
	BytesPerDay int64
	LevelBytes  int64     // the size at which retention or the limit stops it, if dead letters and the backlog stay as they are
	FullAt      time.Time // when sends will be refused; zero if not within a year

	left      time.Duration // until FullAt
	hasLasted bool          // long enough for a condition
	cause     filler        // what grows most
}

// A room is the space in which the data grows.
type room struct {
	dataBytes  int64
	spareBytes int64 // until sends are refused
	limitBytes int64 // 0: none
}

// forecast returns the most urgent forecast whose growth has lasted, or else the longest window's forecast. It
// returns nil until the samples cover a window.
func (g growth) forecast(r room) (best *Forecast) {
	for quarter := minQuarter; quarter <= day && g.last().at.Sub(g[0].at) >= 4*quarter; quarter *= 2 {
		if f := g.forecastFrom(quarter, r); best == nil || !best.hasLasted || f.hasLasted && f.left < best.left {
			best = f
		}
	}
	return best
}

func (g growth) forecastFrom(quarter time.Duration, r room) *Forecast {
	t := g.trend(quarter)
	perDay, level := t.lasting, float64(r.dataBytes)
	for _, l := range t.expiring {
		perDay, level = perDay+l.perDay, level+l.gain
	}
	f := &Forecast{Measured: 4 * quarter, BytesPerDay: int64(perDay), LevelBytes: int64(max(level, 0))}
	allowed := math.Inf(1)
	if r.limitBytes > 0 {
		f.LevelBytes, allowed = min(f.LevelBytes, r.limitBytes), float64(max(r.limitBytes-r.dataBytes, 0))
	}
	const minutes = forecastDays * 24 * 60
	minute := sort.Search(minutes, func(minute int) bool {
		days := float64(minute) / (24 * 60)
		return min(t.after(days), allowed)+min(t.reserved*days, allowed) > float64(max(r.spareBytes, 0))
	})
	if minute == minutes {
		return f
	}
	f.left = time.Duration(minute) * time.Minute
	f.FullAt, f.hasLasted = g.last().at.Add(f.left), 3*quarter >= min(f.left/lastingPart, day)
	switch {
	case t.lasting <= perDay/2:
		f.cause = byHistory
	case t.reserved > t.lasting/2:
		f.cause = byBacklog
	default:
		f.cause = byDeadLetters
	}
	return f
}

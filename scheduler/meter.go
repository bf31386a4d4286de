package scheduler

// A meter measures attempts started per second. Its period is one second or eight attempts,
// whichever is longer.
type meter struct {
	since Time
	last  float32 // in the period before
	count uint16
}

const meterCount = 8

func (m *meter) started(now Time) {
	passed := now - m.since
	if m.count >= meterCount && passed >= 1000 {
		m.last = float32(m.count) * 1000 / float32(passed)
		m.count = 0
	}
	if m.count == 0 || passed < 0 {
		m.since, m.count = now, 0
	}
	add(&m.count)
}

func (m *meter) perSecond(now Time) float32 {
	if m.last > 0 && m.count < meterCount {
		return m.last
	}
	return max(m.last, float32(m.count)*1000/float32(max(now-m.since, 20)))
}

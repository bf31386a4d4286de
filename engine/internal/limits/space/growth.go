package space

import (
	"maps"
	"slices"
	"sort"
	"time"
)

const (
	day = 24 * time.Hour

	// Growth is measured in windows of four quarters. The quarters double from minQuarter to a day.
	minQuarter = day >> 11

	// peakTime covers the longest time between two passes of retention, which drops messages once a day.
	peakTime = day + time.Hour

	// An older sample stands for a longer time: up to 1/samplePart of its age.
	samplePart = 32
)

// A sample has the sizes of the data's parts at one time.
type sample struct {
	at       time.Time
	expiring map[time.Duration]amount // by the time for which it is kept
	lasting  int64                    // dead letters and the backlog, for which no end is known
	reserved int64                    // free space that is kept for the backlog
}

// An amount follows data that expires.
type amount struct {
	bytes int64
	peak  int64 // the most of the last peakTime; unlike bytes, it stays level between the passes of retention
	added int64 // all increases so far
}

// growth holds the samples of the last four days, the oldest first.
type growth []sample

// add appends a sample, whose amounts have only their bytes.
func (g *growth) add(s sample) {
	for keep, a := range s.expiring {
		a.peak = a.bytes
		for _, earlier := range *g {
			if s.at.Sub(earlier.at) < peakTime {
				a.peak = max(a.peak, earlier.expiring[keep].bytes)
			}
		}
		if len(*g) > 0 {
			last := g.last().expiring[keep]
			a.added = last.added + max(a.bytes-last.bytes, 0)
		}
		s.expiring[keep] = a
	}
	*g = append(*g, s)
	g.thin()
}

func (g growth) last() *sample { return &g[len(g)-1] }

// thin drops the samples that no window needs.
func (g *growth) thin() {
	all, now := *g, g.last().at
	for len(all) > 1 && now.Sub(all[1].at) >= 4*day {
		all = all[1:]
	}
	for i := len(all) - 2; i > 0; i-- {
		if all[i+1].at.Sub(all[i-1].at) < now.Sub(all[i].at)/samplePart {
			all = slices.Delete(all, i, i+1)
		}
	}
	*g = all
}

// valueAt interpolates a value between the samples around t, which must not precede the first.
func (g growth) valueAt(t time.Time, of func(*sample) int64) float64 {
	i := sort.Search(len(g), func(i int) bool { return !g[i].at.Before(t) })
	if i == 0 {
		return float64(of(&g[0]))
	}
	before, after := &g[i-1], &g[i]
	share := float64(t.Sub(before.at)) / float64(after.at.Sub(before.at))
	return float64(of(before)) + share*float64(of(after)-of(before))
}

// perDay returns how fast a value has grown in three of the last four quarters, including the last one. A
// burst thus counts for nothing, and so does an import that has ended.
func (g growth) perDay(quarter time.Duration, of func(*sample) int64) float64 {
	var steps [4]float64 // the newest first
	var sum float64
	for i := range steps {
		end := g.last().at.Add(-time.Duration(i) * quarter)
		steps[i] = g.valueAt(end, of) - g.valueAt(end.Add(-quarter), of)
		sum += steps[i]
	}
	newest := steps[0]
	slices.Sort(steps[:])
	return max(min(sum/4, steps[1], newest), 0) * float64(day) / float64(quarter)
}

// A trend continues the growth of one window.
type trend struct {
	expiring          []levelling
	lasting, reserved float64 // bytes a day
}

// A levelling is data that grows until retention drops as much as arrives.
type levelling struct {
	perDay float64
	gain   float64 // bytes until then; negative if it will shrink
}

func (g growth) trend(quarter time.Duration) trend {
	t := trend{
		lasting:  g.perDay(quarter, func(s *sample) int64 { return s.lasting }),
		reserved: g.perDay(quarter, func(s *sample) int64 { return s.reserved }),
	}
	now := g.last().expiring
	for _, keep := range slices.Sorted(maps.Keys(now)) {
		days := float64(keep) / float64(day)
		arriving := g.perDay(quarter, func(s *sample) int64 { return s.expiring[keep].added })
		net := g.perDay(quarter, func(s *sample) int64 { return s.expiring[keep].peak })
		t.expiring = append(t.expiring, levelling{net, min(arriving*days-float64(now[keep].bytes), net*days)})
	}
	return t
}

// after returns by how many bytes the data grows within some days.
func (t *trend) after(days float64) float64 {
	sum := t.lasting * days
	for _, l := range t.expiring {
		sum += min(l.perDay*days, max(l.gain, 0))
	}
	return sum
}

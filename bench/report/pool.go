package report

import (
	"cmp"
	"slices"
)

// A Bucket counts the latencies of a histogram that round up to MS.
type Bucket struct {
	MS    float64 `json:"ms"`
	Count int64   `json:"n"`
}

// Pool returns the distribution of a latency over the sends of all rounds. The median of the rounds'
// percentiles would hide a stall in one round. Without buckets, the result is empty.
func Pool(rounds []Round, latency string) (all Distribution) {
	var buckets []Bucket
	for _, r := range rounds {
		if d := r.Latencies[latency]; len(d.Buckets) > 0 {
			buckets = append(buckets, d.Buckets...)
			all.Count += d.Count
			all.MeanMS += (d.MeanMS - all.MeanMS) * float64(d.Count) / float64(all.Count)
			all.MaxMS = max(all.MaxMS, d.MaxMS)
			all.Quantiles = slices.Clone(d.Quantiles) // for their percents
		}
	}
	slices.SortFunc(buckets, func(a, b Bucket) int { return cmp.Compare(a.MS, b.MS) })
	passed, ms := int64(0), 0.0
	for i, q := range all.Quantiles {
		rank := max(int64(q.Percent/100*float64(all.Count)+0.5), 1) // rounded as in a round's own histogram
		for ; passed < rank && len(buckets) > 0; buckets = buckets[1:] {
			passed, ms = passed+buckets[0].Count, buckets[0].MS
		}
		all.Quantiles[i].MS = ms
	}
	return all
}

// At returns a percentile in milliseconds, and whether d has it. The percentile 100 is the maximum.
func (d Distribution) At(percent float64) (float64, bool) {
	if percent == 100 {
		return d.MaxMS, len(d.Quantiles) > 0 && finite(d.MaxMS)
	}
	for _, q := range d.Quantiles {
		if q.Percent == percent {
			return q.MS, finite(q.MS)
		}
	}
	return 0, false
}

// shownGroups returns the groups for the text and the page. There, a percentile over all sends takes the
// place of the rounds' median.
func (r *Report) shownGroups() []Group {
	groups, measures := r.Groups(), r.measures()
	for _, g := range groups {
		for _, m := range measures {
			if ms, ok := g.Latencies[m.latency].At(m.percent); ok {
				v := g.Values[m.Name]
				v.Median = ms
				g.Values[m.Name] = v
			}
		}
	}
	return groups
}

package bench

import (
	"context"
	"time"

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

const (
	// sampleEvery is the minimum interval between samples. Long loads are limited to about
	// MaxSamples.
	sampleEvery = 500 * time.Millisecond
	MaxSamples  = 600
	fewSamples  = 16 // see Testbed.fewSamples
)

// A Sampler records the timeline of a testbed under load.
type Sampler struct {
	testbed  *Testbed
	progress func() load.Progress // returns the generator's progress
	notify   func(report.Sample)
	stop     context.CancelFunc
	ended    chan struct{}

	samples      []report.Sample
	began        clock.Moment
	last         Snapshot
	lastProgress load.Progress
}

// StartSampler samples a load of about the given length until Finish is called. It calls notify
// with each sample from its own goroutine.
func StartSampler(ctx context.Context, s *Testbed, length time.Duration, latest func() load.Progress, notify func(report.Sample)) *Sampler {
	ctx, cancel := context.WithCancel(ctx)
	r := &Sampler{testbed: s, progress: latest, notify: notify, stop: cancel, ended: make(chan struct{}), began: clock.Now()}
	every := length / MaxSamples
	if s.fewSamples {
		every = length / fewSamples
	}
	go func() {
		defer close(r.ended)
		r.run(ctx, max(sampleEvery, every))
	}()
	return r
}

// Finish stops sampling and returns the timeline.
func (r *Sampler) Finish() []report.Sample {
	r.stop()
	<-r.ended
	return r.samples
}

func (r *Sampler) run(ctx context.Context, every time.Duration) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	r.last.Counts.At = r.began
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if len(r.samples) == 4*MaxSamples {
			continue // the load is taking far longer than expected
		}
		// An unresponsive system leaves a gap. The round's totals do not depend on samples.
		l, err := r.testbed.Snapshot(ctx, child.DoCounts)
		if err != nil {
			continue
		}
		sample := r.sample(l, r.progress())
		r.samples = append(r.samples, sample)
		if r.notify != nil {
			r.notify(sample)
		}
	}
}

func (r *Sampler) sample(l Snapshot, latest load.Progress) report.Sample {
	seconds := l.Counts.At.Sub(r.last.Counts.At).Seconds()
	delivered := float64(l.Counts.Arrived - r.last.Counts.Arrived)
	s := report.Sample{
		AtMS: l.Counts.At.Sub(r.began).Milliseconds(),
		Values: map[string]float64{
			report.DeliveredRate: delivered / seconds,
			report.AttemptRate:   float64(l.Counts.Attempts-r.last.Counts.Attempts) / seconds,
			report.RefusedRate:   float64(l.Counts.Refused-r.last.Counts.Refused) / seconds,
			report.Open:          float64(l.Counts.Open),
			report.Refused:       float64(latest.Refused - r.lastProgress.Refused),
			report.Failed:        float64(latest.Failed - r.lastProgress.Failed),
		},
	}
	if r.testbed.manyHosts {
		if open, err := system.OpenDescriptors(r.testbed.System.PID); err == nil {
			s.Values[report.Descriptors] = float64(open)
		}
	}
	if l.Counts.Lookups > 0 {
		s.Values[report.LookupRate] = float64(l.Counts.Lookups-r.last.Counts.Lookups) / seconds
	}
	// The generator reports on its own schedule.
	if took := latest.At.Sub(r.lastProgress.At).Seconds(); took > 0 && r.lastProgress.At > 0 {
		s.Values[report.AcceptedRate] = float64(latest.Accepted-r.lastProgress.Accepted) / took
	}
	if l.Usage.RSSBytes > 0 {
		s.Values[report.RSS] = float64(l.Usage.RSSBytes)
		if delivered > 0 && r.last.Usage.RSSBytes > 0 {
			s.Values[report.CPU] = float64((l.Usage.CPU - r.last.Usage.CPU).Microseconds()) / delivered
		}
	}
	CopyGauges(s.Values, l.Metrics)
	r.last, r.lastProgress = l, latest
	return s
}

// recentLatency returns the latency of the arrivals since its last call, as the values of a sample, or nil.
func (s *Testbed) recentLatency() map[string]float64 {
	recent, err := s.Recent(target.OwnSamples)
	if err != nil || recent.Count == 0 {
		return nil
	}
	p99, _ := recent.At(99)
	return map[string]float64{report.RecentP99: p99, report.RecentMax: recent.MaxMS}
}

// CopyGauges copies the gauges that a report needs from a system's metrics to values.
func CopyGauges(values map[string]float64, p system.Metrics) {
	for series, metric := range map[string]string{
		system.SeriesPending: report.Pending, system.SeriesHeap: report.HeapBytes,
		system.SeriesGoroutines: report.Goroutines, system.SeriesData: report.DataBytes,
	} {
		if v, ok := p[series]; ok {
			values[metric] = v
		}
	}
}

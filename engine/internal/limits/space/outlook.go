package space

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
)

// An Outlook follows what fills this node's disk, foresees its end, and reports the conditions of storage.
// It keeps its samples in memory, so a restart begins the measurement again.
type Outlook struct {
	monitor *Monitor
	quota   Quota
	opts    OutlookOptions

	latest    atomic.Pointer[survey]
	refusedAt atomic.Int64 // Unix milliseconds

	growth growth // owned by the task
}

// A Quota keeps the data within its limit.
type Quota interface {
	DataBytes(*state.State) int64
	DeadLettersDeletedAt() time.Time
}

// OutlookOptions are the settings that decide how much data is kept. Zero sets no limit.
type OutlookOptions struct {
	Finished, Payloads, Messages time.Duration
	IdempotencyWindow            time.Duration
	LimitBytes                   int64
	InCluster                    bool
}

// A survey is the result of one step.
type survey struct {
	sizes      state.Sizes
	stateBytes int64 // when the sizes were measured
	forecast   *Forecast
}

// sampleInterval is the pause between two samples, unless a sample takes long.
const sampleInterval = 10 * time.Second

// NewOutlook returns an Outlook. It knows no sizes until its task runs.
func NewOutlook(m *Monitor, q Quota, o OutlookOptions) *Outlook {
	out := &Outlook{monitor: m, quota: q, opts: o}
	out.latest.Store(new(survey))
	return out
}

// Forecast returns the latest forecast, which must not be modified. It is nil for the first minutes.
func (o *Outlook) Forecast() *Forecast { return o.latest.Load().forecast }

// NoteRefusal notes that a send was refused for lack of space. Refusals come and go between two reports.
func (o *Outlook) NoteRefusal() { o.refusedAt.Store(o.monitor.core.Now().UnixMilli()) }

// Task returns the task that takes the samples.
func (o *Outlook) Task() runner.Task {
	return runner.Task{Name: "disk_forecast", Every: sampleInterval, Step: func(context.Context) (runner.Next, error) {
		began := time.Now()
		err := o.monitor.core.LongRead(o.measure)
		return runner.In(max(sampleInterval, 5*measurePause*time.Since(began))), err
	}}
}

// measure takes a sample. It repeats the last sizes if the tables have not changed, or cannot be read.
func (o *Outlook) measure(st *state.State) (err error) {
	s := *o.latest.Load()
	if stateBytes := st.DiskBytes(); stateBytes != s.stateBytes {
		var measured state.Sizes
		if measured, err = st.MeasureSizes(); err == nil {
			s.sizes, s.stateBytes = measured, stateBytes
		}
	}
	o.growth.add(o.sampleOf(&s.sizes, reserveFor(st, s.sizes.Pending)))
	s.forecast = o.growth.forecast(room{dataBytes: o.quota.DataBytes(st), spareBytes: o.monitor.spare.Load(), limitBytes: o.opts.LimitBytes})
	o.latest.Store(&s)
	return err
}

// sampleOf groups the sizes by the time for which their data is kept.
func (o *Outlook) sampleOf(z *state.Sizes, reserved int64) sample {
	s := sample{at: time.Now(), expiring: make(map[time.Duration]amount), lasting: z.Dead + z.Pending, reserved: reserved}
	add := func(bytes int64, periods ...time.Duration) {
		keep := forecastDays * day
		for _, period := range periods {
			if period > 0 {
				keep = min(keep, period)
			}
		}
		s.expiring[keep] = amount{bytes: s.expiring[keep].bytes + bytes}
	}
	p := &o.opts
	add(z.Finished, p.Finished)
	add(z.Bodies, p.Finished, p.Payloads)
	add(z.Keys, p.IdempotencyWindow)
	add(z.Messages, p.Messages)
	for kept, bytes := range z.Payloads {
		add(bytes, p.Messages, p.Payloads, kept)
	}
	return s
}

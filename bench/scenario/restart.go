package scenario

import (
	"context"
	"errors"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// Restart builds the same backlog as [Backlog] and measures repeated starts on copies of it: after a
// graceful stop, and after a kill during the drain.
//
// The start time depends on the unflushed log and on the unfinished compactions, which differ from
// one backlog to the next. So two builds are compared on the same data. The other build writes it,
// because a newer release reads the data of an older one.
type Restart struct {
	bench.Options
	Count int           `name:"count" placeholder:"N" full:"10000000" quick:"50000" range:"1..67108864" help:"Pending deliveries."`
	Lanes int           `name:"destinations" placeholder:"N" full:"100000" quick:"2000" range:"2..1048576" help:"Destinations; half are down and half are slow."`
	Drain time.Duration `name:"drain" placeholder:"DURATION" full:"20s" quick:"1s" help:"Time between bringing the destinations back and killing the server."`
}

// The behaviour of the slow hosts, and a policy that keeps failed deliveries pending.
const (
	restartSlow   = "delay=exp:5s"
	restartPolicy = `{"max_attempts":25,"base_delay_ms":60000,"max_delay_ms":120000}`
)

// Name implements bench.Scenario.
func (r *Restart) Name() string { return "restart" }

// Complete implements bench.Scenario.
func (r *Restart) Complete() error { return buildsOnly(&r.Options) }

// Execute implements bench.Scenario.
func (r *Restart) Execute(ctx context.Context, s *bench.Session) (err error) {
	writer := report.Engine
	if r.Against != nil {
		writer = report.Against
	}
	s.AddSetting("destinations", r.Lanes)
	s.AddSetting("data written by", writer)
	s.AddNote("The data is in the page cache. A start after a reboot also has to read it from the disk.")
	o := s.Options.For(writer)
	o.EngineFlags = append([]string{shortDrain}, o.EngineFlags...)
	st, err := bench.NewTestbed(ctx, o, backlogTestbed(r.Lanes))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if _, err := fillBacklog(ctx, s, st, r.Count, restartSlow, restartPolicy); err != nil {
		return err
	}
	at := report.Load{Axis: "sends", Value: float64(r.Count), Variant: "stopped"}
	if err := s.MeasureStarts(ctx, st, at, false); err != nil {
		return err
	}
	if err := st.Receiver.Call(child.Request{Do: child.DoSwitch, Port: deadPort}, new(target.Counters)); err != nil {
		return err
	}
	s.Progress.Status("draining for %s …", r.Drain)
	if err := clock.Sleep(ctx, r.Drain); err != nil {
		return err
	}
	at.Variant = "killed"
	return s.MeasureStarts(ctx, st, at, true)
}

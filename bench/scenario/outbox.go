package scenario

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/outbox"
	"github.com/harepost/harepost/internal/wake"
)

// Outbox compares the drain of a filled PostgreSQL table with batches that have idempotency keys, and
// measures the time from an insert to its arrival. It starts the database, with its default settings.
type Outbox struct {
	bench.Options
	Rows int `name:"rows" placeholder:"N" full:"200000" quick:"10000" range:"100..10000000" help:"Rows in the filled table."`
	Rate int `name:"rate" default:"100" range:"1..1000" help:"Rows per second while the latency is measured."`

	db *pgconn.PgConn
}

// Name implements bench.Scenario.
func (o *Outbox) Name() string { return "outbox" }

// Complete implements bench.Scenario.
func (o *Outbox) Complete() error {
	bench.SetDefault(&o.Rounds, bench.Sized(&o.Options, 1, 3))
	return engineOnly(&o.Options)
}

// Execute implements bench.Scenario.
func (o *Outbox) Execute(ctx context.Context, s *bench.Session) (err error) {
	pg, err := harness.NewPostgres(ctx, o.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, pg.Close()) }()
	if err := pg.Start(ctx); err != nil {
		return err
	}
	if o.db, err = pg.Connect(ctx); err != nil {
		return err
	}
	defer o.db.Close(ctx)
	table, _ := outbox.SQL(outbox.DefaultTable, "") // the name is valid
	if err := o.exec(ctx, table); err != nil {
		return err
	}

	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: 1}, Keyed: true}
	if err := traffic.Payload.UnmarshalText(fmt.Append(nil, load.FillPayload)); err != nil {
		return err
	}
	s.AddSetting("PostgreSQL", o.db.ParameterStatus("server_version"))
	s.AddSetting("rows", fmt.Sprintf("%d, with payloads of %d bytes", o.Rows, load.FillPayload))
	s.AddNote("The drain lasts from the commit of all rows to the last arrival. The database shares the machine, but CPU per delivery is the server's alone.")
	s.AddNote("The latency begins before each INSERT, so it includes the commit.")
	batches := traffic.plan(&o.Options, report.Engine, report.Load{Axis: "batch", Value: load.BatchSends, Unit: "sends"}, 16)
	batches.Generator.Batch = load.BatchSends
	fromTable := func(at report.Load, insert func(context.Context, *bench.Measurement) (int, error)) bench.Plan {
		p := batches
		p.Load, p.Flags, p.Run = at, []string{"--source=" + pg.URL() + "&account=dev"}, o.round(insert)
		return p
	}
	filled := fromTable(report.Load{Axis: "rows", Value: float64(o.Rows)}, o.fill)
	steady := fromTable(report.Load{Axis: "rate", Value: float64(o.Rate), Unit: "/s"}, o.trickle)
	if err := s.Interleave(ctx, filled, batches); err != nil {
		return err
	}
	if err := s.Interleave(ctx, steady); err != nil {
		return err
	}
	addRatio(s, "delivered/s, outbox against batches with keys", report.Higher,
		pairedRatios(s.Rounds(report.Engine, filled.Load), s.Rounds(report.Engine, batches.Load), metricOf(report.DeliveredRate)))
	s.AddFinding("commit to arrival, p99", percentileOfAll(s.Rounds(report.Engine, steady.Load), bench.LatencyArrival, 99), "ms", report.Lower)
	return nil
}

func (o *Outbox) exec(ctx context.Context, sql string) error {
	if _, err := o.db.Exec(ctx, sql).ReadAll(); err != nil {
		return fmt.Errorf("database: %w", err)
	}
	return nil
}

// round returns a Plan.Run. insert sets Before when the first row can be read, and returns their number.
func (o *Outbox) round(insert func(context.Context, *bench.Measurement) (int, error)) func(context.Context, *bench.Measurement, int) (report.Round, error) {
	return func(ctx context.Context, b *bench.Measurement, number int) (r report.Round, err error) {
		rows, err := insert(ctx, b)
		if err != nil {
			return r, err
		}
		if err := b.Testbed.Drain(ctx, func(c target.Counters) (bool, error) { return c.Arrived >= uint64(rows), nil }); err != nil {
			return r, err
		}
		if b.Loaded, err = b.Testbed.Snapshot(ctx, child.DoCounts); err != nil {
			return r, err
		}
		marks, n := harness.NewSequenceSet(), uint64(rows)
		for i := range uint32(rows) {
			marks.Add(i)
		}
		b.Generated = load.Result{
			Attempted: n, Accepted: n, MeasuredAccepted: n, MeasuredTime: b.Loaded.Counts.At.Sub(b.Before.Counts.At),
			PayloadBytes: n * load.FillPayload, AcceptedMarks: marks.Export(),
		}
		if r, err = b.Finish(ctx, number); err != nil {
			return r, err
		}
		delete(r.Latencies, bench.LatencyResponse)
		delete(r.Values, report.GeneratorCPU)
		// The next round must not pay for this one's vacuum and checkpoint.
		return r, errors.Join(o.exec(ctx, "TRUNCATE "+outbox.DefaultTable), o.exec(ctx, "CHECKPOINT"))
	}
}

// fill inserts all rows in one transaction.
func (o *Outbox) fill(ctx context.Context, b *bench.Measurement) (rows int, err error) {
	if err := o.exec(ctx, "BEGIN"); err != nil {
		return 0, err
	}
	line := load.MarkedLines(b.Testbed.Run, "", b.Testbed.Targets...)
	for text := []byte(nil); rows < o.Rows; text = text[:0] {
		for ; rows < o.Rows && len(text) < 1<<20; rows++ {
			text = line(text, uint32(rows))
		}
		escaped := bytes.NewReader(bytes.ReplaceAll(text, []byte(`\`), []byte(`\\`)))
		if _, err := o.db.CopyFrom(ctx, escaped, "COPY "+outbox.DefaultTable+" (request) FROM STDIN"); err != nil {
			return 0, fmt.Errorf("database: %w", err)
		}
	}
	if err := b.Testbed.Disk.Flush(); err != nil {
		return 0, err
	}
	if b.Before, err = b.Testbed.Snapshot(ctx, child.DoMeasure); err != nil {
		return 0, err
	}
	return rows, o.exec(ctx, "COMMIT")
}

// trickle inserts rows at a fixed rate, each in its own transaction.
func (o *Outbox) trickle(ctx context.Context, b *bench.Measurement) (rows int, err error) {
	if err := wake.After(ctx, *o.Warmup); err != nil { // the source connects meanwhile
		return 0, err
	}
	if b.Before, err = b.Testbed.Snapshot(ctx, child.DoMeasure); err != nil {
		return 0, err
	}
	line, began, interval := load.MarkedLines(b.Testbed.Run, "", b.Testbed.Targets...), clock.Now(), time.Second/time.Duration(o.Rate)
	for ; time.Duration(rows)*interval < o.Duration; rows++ {
		if err := wake.After(ctx, time.Duration(rows)*interval-clock.Now().Sub(began)); err != nil {
			return 0, err
		}
		request := [][]byte{line(nil, uint32(rows))}
		if _, err := o.db.ExecParams(ctx, "INSERT INTO "+outbox.DefaultTable+" (request) VALUES ($1)", request, nil, nil, nil).Close(); err != nil {
			return 0, fmt.Errorf("database: %w", err)
		}
	}
	return rows, nil
}

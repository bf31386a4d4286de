package scenario

import (
	"context"
	"slices"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
)

// diskFactor is the disk that one server needs, as a multiple of its data; see docs/sizing.md.
const diskFactor = 1.4

// A storeSize is what a server has stored at one time.
type storeSize struct {
	bytes      int64
	deliveries uint64
}

// measureStore returns the size of a backup, because the size of a running server's files depends on its
// compactions. It is zero for a system without a store, and after an error, which must not cost the round's results.
func measureStore(ctx context.Context, s *bench.Session, b *bench.Measurement, deliveries uint64) storeSize {
	backupBytes := b.Testbed.System.BackupBytes
	if backupBytes == nil {
		return storeSize{}
	}
	bytes, err := backupBytes(ctx)
	if err != nil {
		s.AddNote("%s: the stored bytes of a round are unknown, because its backup has failed: %v.", b.Plan.System, err)
		return storeSize{}
	}
	return storeSize{bytes, deliveries}
}

// addStoredBytes adds to a round what each delivery has added to the store between two sizes.
func addStoredBytes(r *report.Round, before, after storeSize) {
	if after.deliveries > before.deliveries {
		r.Values[report.StoredBytes] = float64(after.bytes-before.bytes) / float64(after.deliveries-before.deliveries)
	}
}

// runAndMeasureStore returns a Plan.Run that adds the stored bytes to an ordinary round.
func runAndMeasureStore(s *bench.Session) func(context.Context, *bench.Measurement, int) (report.Round, error) {
	return func(ctx context.Context, b *bench.Measurement, number int) (report.Round, error) {
		if err := b.RunLoad(ctx, s.Progress.Watch(b.Plan, number)); err != nil {
			return report.Round{}, err
		}
		r, err := b.Finish(ctx, number)
		if err == nil {
			addStoredBytes(&r, storeSize{}, measureStore(ctx, s, b, b.Generated.Accepted))
		}
		return r, err
	}
}

// addStoreFindings reports the stored bytes of each plan that has them, and the disk for a day at its rate.
func addStoreFindings(s *bench.Session, plans []bench.Plan) {
	for _, p := range plans {
		rounds := slices.DeleteFunc(slices.Clone(s.Rounds(p.System, p.Load)), func(r report.Round) bool { return r.Values[report.StoredBytes] == 0 })
		if len(rounds) == 0 {
			continue
		}
		each := bench.MedianOf(rounds, metricOf(report.StoredBytes))
		perDay := each * bench.MedianOf(rounds, metricOf(report.DeliveredRate)) * (24 * time.Hour).Seconds()
		s.AddFinding(p.System+": stored for each delivery", each, "B", report.Lower)
		s.AddFinding(p.System+": disk to provide for a day of this load", diskFactor*perDay, "B", report.Neither)
	}
}

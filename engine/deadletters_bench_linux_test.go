package engine

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/upkeep/retention"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/test/must"
)

// BenchmarkOldDeadLetters measures the CPU time of a start, of views and of retention in a store
// with 1,000 dead letters for each of 0, 10 or 1,000 days. The newest are a month old, and one in ten
// blocks an ordering key of its own.
//
//	make microbench PKG=./engine BENCH=OldDeadLetters COUNT=1 TESTFLAGS='-benchtime 20x'
func BenchmarkOldDeadLetters(b *testing.B) {
	for _, days := range []int{0, 10, 1000} {
		b.Run(fmt.Sprint("dead=", 1000*days), func(b *testing.B) {
			o := testOptions(b, osfile.FS)
			o.State.CacheBytes, o.State.MemTableBytes, o.LogSegmentBytes = 0, 0, 0
			dir := b.TempDir()
			e, err := Open(dir, o)
			must.NoError(b, err)
			defer func() { must.NoError(b, e.Close()) }()
			a := newAccount(b, e)
			must.NoError(b, e.Quiesce(b.Context()))
			oldest := time.Now().AddDate(0, 0, -32-days)
			for day := range days {
				addDeadLetters(b, e, a, oldest.AddDate(0, 0, day), 300, 1)
			}
			must.NoError(b, e.state().Flush())
			must.NoError(b, e.state().Scrub(b.Context())) // waits for compactions

			measure := func(name string, fn func() error) {
				b.Run(name, func(b *testing.B) {
					before := processTime(b)
					for b.Loop() {
						must.NoError(b, fn())
					}
					b.ReportMetric((processTime(b)-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
				})
			}
			list := func(a AccountID, f Filter) func() error {
				return func() error { _, err := e.Deliveries().List(a, f, DeliveryID{}, 50); return err }
			}
			measure("restart", func() error {
				must.NoError(b, e.Close())
				e, err = Open(dir, o)
				return err
			})
			measure("conditions", func() error { // without the board, which reuses a costly result
				s := &condition.Survey{Now: time.Now()}
				must.NoError(b, reads.NewDeadLetters(e.core, nil).Report(s))
				return e.customers.ReportOrders(s)
			})
			measure("list", list(a, Filter{}))
			measure("list of dead letters", list(a, Filter{Dead: true}))
			measure("list of all accounts", list(account.All, Filter{}))
			measure("list of the oldest", list(a, Filter{Dead: true, Until: oldest.Add(time.Hour)}))
			if days > 0 {
				measure("lookup of a middle one", func() error {
					_, err := e.Delivery(b.Context(), a, delivery.FirstID(oldest.AddDate(0, 0, days/2)), ReadOptions{})
					return err
				})
			}
			measure("retention", func() error {
				periods := retention.Periods{Finished: 7 * oneDay, Idempotency: oneDay, Messages: 90 * oneDay}
				return retention.New(e.core, periods).DropExpired(b.Context(), e.state())
			})
			measure("release of keys", func() error { return e.retention.ReleaseOrders(b.Context(), e.state()) })
		})
	}
}

// BenchmarkDeadLetterBytes measures the stored size of a dead letter whose 1 KiB does not compress.
func BenchmarkDeadLetterBytes(b *testing.B) {
	for _, attempts := range []int{1, 25} {
		b.Run(fmt.Sprint("attempts=", attempts), func(b *testing.B) {
			o := testOptions(b, vfs.NewMem())
			inMemtable(&o)
			e := openEngine(b, o)
			a := newAccount(b, e)
			must.NoError(b, e.Quiesce(b.Context()))
			for day := 1; b.Loop(); day++ {
				addDeadLetters(b, e, a, time.Now().AddDate(0, 0, -day), 1024, attempts)
			}
			must.NoError(b, e.state().Flush())
			must.NoError(b, e.state().Scrub(b.Context()))
			stored, err := e.state().DiskBytesOf(a)
			must.NoError(b, err)
			b.ReportMetric(float64(stored)/float64(1000*b.N), "bytes/letter")
		})
	}
}

const badGatewayPage = "<html>\r\n<head><title>502 Bad Gateway</title></head>\r\n<body>\r\n<center><h1>502 Bad Gateway</h1></center>\r\n" +
	"<hr><center>nginx</center>\r\n</body>\r\n</html>\r\n"

// addDeadLetters stores 1,000 sends from a time on, which have failed seven hours later.
func addDeadLetters(b *testing.B, e *Engine, a AccountID, from time.Time, bodyBytes, attempts int) {
	rng := rand.New(rand.NewPCG(uint64(from.Unix()), 0))
	for i := range 10 {
		var cmds [][]byte
		for n := 100 * i; n < 100*(i+1); n++ {
			accepted, body := from.Add(time.Duration(n)*time.Second), []byte(noise(n, bodyBytes))
			rec := delivery.Record{
				ID: delivery.FirstID(accepted), Account: uint64(a), NotBefore: accepted.UnixMilli(), Method: "POST",
				Target: targetOf(b, "http://127.0.0.1:9/hook"), Policy: Policy{MaxAttempts: attempts}, BodyBytes: len(body), BodyCRC: delivery.BodyCRC(body),
			}
			c := command.Accept{Destination: rec.Destination(), Body: body}
			if n%10 == 0 {
				rec.OrderingKey = rec.ID.String()
				c.Stored, c.Ordered, c.OrderHash = true, true, delivery.HashOrder(rec.OrderingKey)
			}
			c.Record = delivery.AppendRecord(nil, &rec)
			cmds = append(cmds, command.AppendAccept(nil, &c))
			for number := 1; number <= attempts; number++ {
				ended := accepted.Add(7*time.Hour*time.Duration(number)/time.Duration(attempts) + time.Duration(rng.Int64N(1e11)))
				took := time.Duration(rng.Int64N(1e7))
				made := delivery.Attempt{
					Number: number, Outcome: delivery.OutcomeFailed, HTTPStatus: 502, Error: "http_status: 502 Bad Gateway", RemoteIP: "127.0.0.1",
					Latency: took, Timing: delivery.Timing{FirstByte: took}, StartedAt: ended.Add(-took), CreatedAt: ended, ResponseBody: []byte(badGatewayPage),
				}
				result := command.Attempt{Account: a, ID: rec.ID, Number: number, Status: StatusDeadLetter, UpdatedAt: ended.UnixMilli()}
				if number < attempts {
					result.Status, result.NextDue, made.NextAttemptAt = StatusRetrying, result.UpdatedAt, ended
				}
				cmds = append(cmds, command.AppendAttempt(nil, &result, &made))
			}
		}
		must.NoError(b, e.core.ProposeAll(b.Context(), e.core.Term(), cmds))
	}
}

// processTime returns the CPU time of all threads so far.
func processTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	must.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

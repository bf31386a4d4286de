package history

import (
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state/internal/pebbledb"
)

const (
	day                    = 24 * time.Hour
	testAccount account.ID = 7
	testURL                = "https://customer.example/hooks"
)

var (
	start        = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)
	testApp      = fanout.ID{1}
	testEndpoint = fanout.ID{2}
)

// A fixture is a database with an open batch. It plays the applier.
type fixture struct {
	Reader
	t      testing.TB
	writer Writer
	batch  *pebble.Batch
	ids    uint64
}

func newFixture(t testing.TB) *fixture { return openFixture(t, vfs.NewMem(), "state", 4<<20) }

func openFixture(t testing.TB, fs vfs.FS, dir string, memTableBytes int64) *fixture {
	db, err := pebbledb.Open(dir, pebbledb.Options{
		FS: fs, Format: pebble.FormatValueSeparation, Logger: slog.New(slog.DiscardHandler),
		MemTableBytes: memTableBytes, CacheBytes: 2 * memTableBytes, BaseLevelBytes: 2 * memTableBytes,
		Failed: func(err error) { t.Error(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	f := &fixture{Reader: NewReader(db), t: t, writer: NewWriter(db), batch: db.NewBatch()}
	t.Cleanup(func() { f.must(db.Close()) })
	return f
}

func (f *fixture) must(err error) {
	if err != nil {
		f.t.Helper()
		f.t.Fatal(err)
	}
}

func (f *fixture) commit() {
	f.writer.EndBatch()
	f.must(f.db.Write(f.batch))
	f.must(f.batch.Close())
	f.batch = f.db.NewBatch()
}

func (f *fixture) newID(at time.Time) delivery.ID {
	f.ids++
	return delivery.MakeID(delivery.Sequence(at), f.ids*0x2545f4914f6cdd1d)
}

// newMessage returns a message that is not yet stored.
func (f *fixture) newMessage(at time.Time) Message {
	return Message{Account: testAccount, ID: f.newID(at), App: testApp, EventType: "order.paid", ExpiresAt: at.Add(90 * day).UnixMilli()}
}

func (f *fixture) newDelivery(m *Message, endpoint fanout.ID) Delivery {
	return Delivery{
		Account: m.Account, ID: f.newID(m.ID.Time()), Message: m.ID, App: m.App, Endpoint: endpoint,
		EventType: m.EventType, Channels: m.Channels, Tags: m.Tags, Pooled: m.Pooled,
	}
}

func firstAttempt(at time.Time, status int, body []byte) delivery.Attempt {
	made := delivery.Attempt{
		Number: 1, Outcome: delivery.OutcomeRejected, HTTPStatus: status, Latency: 3 * time.Millisecond,
		StartedAt: at, CreatedAt: at, NextAttemptAt: at.Add(time.Minute), ResponseBody: body, Error: "refused",
	}
	if status/100 == 2 {
		made.Outcome = delivery.OutcomeDelivered
	}
	return made
}

// plan returns the commands of a pass of retention.
func (f *fixture) plan(a account.ID, c Cutoffs, inMemory ...delivery.ID) (commands []*command.DropHistory) {
	f.commit()
	_, err := f.PlanDrop(a, c, inMemory, func(c *command.DropHistory) error {
		commands = append(commands, c)
		return nil
	})
	f.must(err)
	return commands
}

func (f *fixture) drop(commands []*command.DropHistory, inMemory ...delivery.ID) {
	f.commit()
	for _, c := range commands {
		f.must(f.writer.Drop(f.batch, c, inMemory))
		f.commit()
	}
}

// dump returns all keys and values.
func (f *fixture) dump() map[string]string {
	all := make(map[string]string)
	f.must(f.db.Scan(nil, nil, func(key, value []byte) error {
		all[string(key)] = string(value)
		return nil
	}))
	return all
}

// keyCounts returns the number of keys in each space.
func (f *fixture) keyCounts() map[string]int {
	counts := make(map[string]int)
	for key := range f.dump() {
		counts[key[:1]]++
	}
	return counts
}

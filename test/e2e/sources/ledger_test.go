package sources

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// TestOutboxLosesAndRepeatsNothing kills the leader of three nodes HAREPOST_OUTBOX_N times, with other faults
// between, while transactions overlap. The truth is a second table in the same transactions, since a crash of the
// database leaves some commits in doubt. Every committed row must be accepted exactly once.
func TestOutboxLosesAndRepeatsNothing(t *testing.T) {
	t.Parallel()
	kills := randtest.Number(t, "HAREPOST_OUTBOX_N", 6)
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	db, in := newDatabase(t), newInbox(t)
	// The trigger widens the moment between the acceptance of a batch and its deletion.
	db.exec(`CREATE TABLE ledger (body text);
		CREATE FUNCTION dawdle() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.05); RETURN NULL; END';
		CREATE TRIGGER dawdle AFTER DELETE ON harepost_outbox EXECUTE FUNCTION dawdle()`)
	pool := db.startBouncer()

	// The window ends during most faults, so only the receipts prevent duplicates of sends.
	c, err := harness.NewCluster(harness.ClusterOptions{
		Program: []string{harnesstest.Program(t)}, Dir: t.TempDir(), AdminToken: adminToken,
		Flags: append([]string{"--idempotency-window=1s"}, serverFlags...),
	})
	must.NoError(t, err)
	for i, address := range []string{pool.address, pool.address, db.Address} {
		c.Nodes[i].Flags = append(c.Nodes[i].Flags, sourceAt(address, "&poll=10ms"))
	}
	defer func() {
		if c.Kill(); t.Failed() {
			t.Log(c.Output(20))
		}
	}()
	ctx := t.Context()
	leader := func() *harness.Server {
		n, err := c.Leader(ctx)
		must.NoError(t, err)
		return n
	}
	must.NoError(t, c.Start(ctx))
	account, err := leader().CreateAccount(ctx, "shop")
	must.NoError(t, err)
	nodeOf(t, leader(), account.APIKey).addApp("acme", in)

	load, stopLoad := context.WithCancel(ctx)
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stopLoad()
	var numbers atomic.Int64
	for i := range uint64(4) {
		writers.Go(func() { db.writeRows(load, rand.New(rand.NewPCG(seed, i+1)), in, &numbers) })
	}
	// A fault should meet a source that works.
	flow := func() {
		newer := numbers.Load() + 1
		until(t, "a new row has arrived", func() (bool, any) {
			in.mu.Lock()
			defer in.mu.Unlock()
			var last int64
			if len(in.order) > 0 {
				_, _ = fmt.Sscanf(in.order[len(in.order)-1], `{"n":%d}`, &last)
			}
			return last >= newer, last
		})
	}
	faults := []struct {
		name  string
		cause func()
	}{
		{"crashes of the database", func() { must.NoError(t, db.Stop(ctx, true)); must.NoError(t, db.Start(ctx)) }},
		{"transfers of leadership", func() {
			must.NoError(t, c.Transfer(ctx, c.Nodes[(slices.Index(c.Nodes, leader())+1+rng.IntN(2))%3]))
		}},
		{"restarts of the database", func() { must.NoError(t, db.Stop(ctx, false)); must.NoError(t, db.Start(ctx)) }},
		{"frozen leaders", func() {
			frozen := leader()
			must.NoError(t, frozen.Pause())
			leader()
			must.NoError(t, frozen.Resume())
		}},
		{"kills of PgBouncer", func() { pool.process.Kill(); pool.start() }},
		{"kills of all nodes", func() { c.Kill(); must.NoError(t, c.Start(ctx)) }},
	}
	done := map[string]int{}
	for i := range kills {
		flow()
		leader().Kill()
		must.NoError(t, c.Start(ctx))
		if i < len(faults) || rng.IntN(2) == 0 {
			fault := faults[i%len(faults)]
			flow()
			fault.cause()
			done[fault.name]++
		}
	}
	flow()
	stopLoad()
	writers.Wait()
	// A commit in doubt must end before the ledger is read.
	must.NoError(t, db.Stop(ctx, false))
	must.NoError(t, db.Start(ctx))
	db.awaitRows(0)
	nodeOf(t, leader(), account.APIKey).awaitIdle()

	got, committed := in.counts(), db.exec(`SELECT body FROM ledger`)
	for _, body := range committed {
		if got[body] != 1 {
			t.Errorf("the committed row %s has %d deliveries", body, got[body])
		}
		delete(got, body)
	}
	if len(got) > 0 {
		t.Errorf("these rows have arrived without a commit: %v", got)
	}
	t.Logf("%d of %d rows were committed, through %d kills of the leader and %v", len(committed), numbers.Load(), kills, done)
}

// writeRows makes transactions until ctx is done. Some wait before their commit, and some roll back.
func (db *database) writeRows(ctx context.Context, rng *rand.Rand, in *inbox, numbers *atomic.Int64) {
	_ = harness.Poll(ctx, 50*time.Millisecond, func() (bool, error) { // until ctx is done
		conn, err := db.Connect(ctx)
		if err != nil {
			return false, nil
		}
		defer conn.Close(context.Background())
		for err == nil {
			sql := "BEGIN;"
			for range 1 + rng.IntN(4) {
				body := fmt.Sprintf(`{"n":%d}`, numbers.Add(1))
				if sql += "INSERT INTO ledger VALUES ('" + body + "');"; rng.IntN(3) == 0 {
					sql += insert("acme", `{"eventType":"paid","payload":`+body+`}`)
				} else {
					sql += insert("", in.send(body))
				}
			}
			sql += fmt.Sprintf("SELECT pg_sleep(%.3f);", 0.2*rng.Float64()) + []string{"ROLLBACK", "COMMIT"}[min(rng.IntN(8), 1)]
			_, err = conn.Exec(ctx, sql).ReadAll()
		}
		return false, nil
	})
}

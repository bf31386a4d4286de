package sources

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// TestOutboxDrainsABacklog starts a server on HAREPOST_OUTBOX_ROWS rows, and logs what they cost.
func TestOutboxDrainsABacklog(t *testing.T) {
	t.Parallel()
	rows := randtest.Number(t, "HAREPOST_OUTBOX_ROWS", 2000)
	var arrived atomic.Int64
	receiver, err := harness.NewReceiver("127.0.0.1", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { arrived.Add(1) }))
	must.NoError(t, err)
	defer receiver.Close()
	db := newDatabase(t)
	n := startNode(t, sourceAt(db.Address)) // it creates the account
	must.NoError(t, n.Stop(t.Context()))
	db.exec(fmt.Sprintf(`INSERT INTO harepost_outbox (request)
		SELECT format('{"target":"%s/","body":"%%s"}', lpad(n::text, 300, '.'))::json FROM generate_series(1, %d) AS n`, receiver.URL(), rows))
	size := func() string {
		return db.exec(`SELECT pg_size_pretty(pg_table_size('harepost_outbox')) || ' and ' || pg_size_pretty(pg_indexes_size('harepost_outbox')) || ' of indexes'`)[0]
	}
	filled := size()

	must.NoError(t, n.Start(t.Context()))
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute+time.Duration(rows)*time.Millisecond)
	defer cancel()
	var read time.Duration
	must.NoError(t, harness.Poll(ctx, 100*time.Millisecond, func() (bool, error) {
		sources, err := n.api.Sources(ctx)
		if err == nil && read == 0 && sources[0].Accepted >= int64(rows) {
			read = time.Since(began)
		}
		return read > 0 && arrived.Load() >= int64(rows), err
	}))
	delivered := time.Since(began)
	db.awaitRows(0)
	n.awaitIdle()
	must.Equal(t, "the arrivals", arrived.Load(), int64(rows))

	peak := "unknown"
	if runtime.GOOS == "linux" {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Process.PID()))
		must.NoError(t, err)
		var kiB int
		_, err = fmt.Sscan(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), &kiB)
		must.NoError(t, err)
		peak = fmt.Sprint(kiB>>10, " MiB")
	}
	drained := size()
	db.exec(`VACUUM harepost_outbox`)
	t.Logf("%d rows with bodies of 300 bytes: accepted in %.1f s, delivered in %.1f s; the server's peak memory is %s", rows, read.Seconds(), delivered.Seconds(), peak)
	t.Logf("the table's size: filled %s; drained %s; after a vacuum %s", filled, drained, size())
}

package customer

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Readers are ordinary customers who read their portals' lists in turn, in an open loop.
type Readers struct {
	url    string
	tokens []string // of the applications of load.CreateApplications

	stop    chan struct{}
	running sync.WaitGroup
	latency *histogram.Recorder
	turns   atomic.Int64
	failed  atomic.Uint64
	first   atomic.Pointer[error]
}

// readerConnections bounds the concurrent reads. The wait for a connection counts as latency.
const readerConnections = 16

// readerPaths are the lists that a reader looks at, below its application's path.
var readerPaths = []string{"/endpoint", "/msg?limit=25&with_content=false", "/msg?limit=5"}

// NewReaders gets tokens for the first count applications of load.CreateApplications.
func NewReaders(ctx context.Context, url, key string, count int) (*Readers, error) {
	tokens, err := portalTokens(ctx, url, key, count, load.ApplicationUID)
	return &Readers{url: url, tokens: tokens, stop: make(chan struct{}), latency: histogram.NewRecorder()}, err
}

// Start starts to read at a rate that all readers share.
func (r *Readers) Start(ctx context.Context, perSecond float64) {
	due := load.PaceUntil(perSecond, r.stop)
	for range readerConnections {
		r.running.Go(func() {
			c := newConn(r.url, 0)
			defer c.close()
			for at := range due {
				r.read(ctx, c)
				r.latency.Record(0, clock.Now().Sub(at))
			}
		})
	}
}

func (r *Readers) read(ctx context.Context, c *conn) {
	turn := int(r.turns.Add(1))
	reader := turn % len(r.tokens)
	q := request{method: http.MethodGet, path: "/api/v1/app/" + load.ApplicationUID(reader) + readerPaths[turn/len(r.tokens)%len(readerPaths)]}
	status, body, err := c.do(ctx, r.tokens[reader], q)
	if err == nil && status != http.StatusOK {
		err = q.failure(status, body)
	}
	if err != nil {
		r.failed.Add(1)
		r.first.CompareAndSwap(nil, &err)
	}
}

// Stop waits for the reads that are due. It returns the latency of all reads, the number that
// failed, and the first failure or "". It must be called once.
func (r *Readers) Stop() (latency report.Distribution, failed uint64, first string) {
	close(r.stop)
	r.running.Wait()
	if err := r.first.Load(); err != nil {
		first = (*err).Error()
	}
	return r.latency.Distribution(), r.failed.Load(), first
}

package server

import (
	"bytes"
	"io"
	"os"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/internal/tcp"
)

// listingInterval is how long a listing of the descriptors serves. A server can have 50,000 of them.
const listingInterval = 2 * time.Minute

// openFiles writes process_open_fds and process_max_fds. Its zero value is ready for use.
type openFiles struct {
	mu       sync.Mutex
	listed   bytes.Buffer // the metrics, as of listedAt
	listedAt time.Time
}

func (f *openFiles) writeMetrics(w io.Writer, now time.Time) {
	// Since Linux 6.2, this directory's size is the number of its entries.
	dir, err := os.Stat("/proc/self/fd")
	if limit, known := tcp.OpenFileLimit(); known && err == nil && dir.Size() > 0 {
		metrics.WriteGaugeUint64(w, "process_max_fds", limit)
		metrics.WriteGaugeUint64(w, "process_open_fds", uint64(dir.Size()))
		return
	}
	_, _ = io.WriteString(w, f.list(now)) // like the other metrics, which ignore the error too
}

// list returns the metrics from a recent listing.
func (f *openFiles) list(now time.Time) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now.Sub(f.listedAt) >= listingInterval {
		f.listed.Reset()
		metrics.WriteFDMetrics(&f.listed)
		f.listedAt = now
	}
	return f.listed.String()
}

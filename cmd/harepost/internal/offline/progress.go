package offline

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/internal/phrase"
)

// A progress shows how far one step of a restore or a check has come.
type progress struct{ *terminal.Progress }

func (in *input) newProgress(label string) progress {
	return progress{terminal.NewProgress(in.stderr, label, time.Now())}
}

func (p progress) show(done, total int64) {
	p.Show(terminal.Counts{Done: done, Total: total}, time.Now())
}

// A progressReader shows how many mebibytes of a backup have been read.
type progressReader struct {
	progress
	from        io.Reader
	bytes, size int64
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	before := r.bytes
	r.bytes += int64(n)
	if r.size > 0 && r.bytes>>20 > before>>20 {
		r.show(r.bytes>>20, r.size>>20)
	}
	return n, err
}

// noticeInterval is the least time between two notices of a failing bucket.
const noticeInterval = 30 * time.Second

// withRetries returns a context under which requests to a bucket are repeated, with notices to stderr.
func withRetries(ctx context.Context, stderr io.Writer) context.Context {
	var mu sync.Mutex
	var noticedAt time.Time
	return backups.WithRetries(ctx, func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(noticedAt) >= noticeInterval {
			noticedAt = time.Now()
			fmt.Fprintf(stderr, "The bucket fails: %s. Retrying for up to %s.\n", terminal.Printable(err.Error()), phrase.Duration(backups.RetryTime))
		}
	})
}

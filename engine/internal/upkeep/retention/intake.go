package retention

import (
	"math"
	"sync"
	"time"
)

// usualTime is how long a rate must last to count as usual.
const usualTime = time.Minute

// An intake follows the usual rate of accepted bytes. It is safe for concurrent use.
type intake struct {
	mu        sync.Mutex
	at        time.Time
	perSecond float64 // a moving average
}

// add counts the bytes that were accepted since the last call, and returns the usual bytes of a second.
func (in *intake) add(bytes int64, now time.Time) int64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	faded := math.Exp(-max(now.Sub(in.at), 0).Seconds() / usualTime.Seconds())
	in.perSecond, in.at = in.perSecond*faded+float64(bytes)/usualTime.Seconds(), now
	return int64(in.perSecond)
}

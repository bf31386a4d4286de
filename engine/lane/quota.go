package lane

import (
	"fmt"
	"time"
)

// The bounds of a Quota.
const (
	MaxQuota       = 1_000_000_000
	MaxQuotaPeriod = 366 * 24 * time.Hour
)

// A Quota allows Limit attempts in each period, all of them immediately. A period begins with the
// first attempt after the previous one has ended. The zero Quota is none.
type Quota struct {
	Limit  int           // 1 to MaxQuota
	Period time.Duration // whole seconds, up to MaxQuotaPeriod
}

// String returns the quota as the command line takes it, such as "1000/24h0m0s", or "none".
func (q Quota) String() string {
	if q == (Quota{}) {
		return "none"
	}
	return fmt.Sprintf("%d/%s", q.Limit, q.Period)
}

package lane

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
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

// A Usage counts the attempts in the latest period of a Quota.
type Usage struct {
	Period   uint64 // its number, which orders usages whatever the clock does
	Since    int64  // Unix milliseconds
	Attempts int    // 0: no period has begun
}

// Exceeds reports whether u is of a later period than other, or has more attempts in the same.
func (u Usage) Exceeds(other Usage) bool {
	return u.Period > other.Period || u.Period == other.Period && u.Attempts > other.Attempts
}

// Append appends the encoding of u.
func (u Usage) Append(dst []byte) []byte { return codec.Append(dst, &u, usageFields) }

// ReadUsage decodes a usage from r.
func ReadUsage(r *wire.Reader) Usage { return codec.Read(r, usageFields) }

func usageFields(c *codec.Coder, u *Usage) {
	c.Uvarint(&u.Period)
	c.Int64(&u.Since)
	c.Count(&u.Attempts, MaxQuota)
}

func quotaFields(c *codec.Coder, q *Quota) {
	c.Count(&q.Limit, MaxQuota)
	c.Duration(&q.Period, time.Second, int(MaxQuotaPeriod/time.Second))
	c.Check(q.Valid())
}

// Valid reports whether q is a quota within the bounds.
func (q Quota) Valid() bool {
	return q.Limit >= 1 && q.Limit <= MaxQuota && q.Period >= time.Second && q.Period <= MaxQuotaPeriod && q.Period%time.Second == 0
}

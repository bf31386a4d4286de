package commands

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// A quotaFlag is a quota written as N/PERIOD, such as 1000/1d. Its zero value is none.
type quotaFlag struct{ quota client.Quota }

// UnmarshalText implements encoding.TextUnmarshaler. The server checks the upper bounds.
func (f *quotaFlag) UnmarshalText(text []byte) error {
	number, duration, _ := strings.Cut(string(text), "/")
	limit, err := strconv.Atoi(strings.TrimSpace(number))
	period, periodErr := flagvalue.ParseDuration(duration)
	if periodErr != nil {
		period, periodErr = flagvalue.ParseDuration("1" + duration) // as in 1000/day
	}
	if err != nil || periodErr != nil || limit < 1 || period < time.Second || period%time.Second != 0 {
		return fmt.Errorf("invalid quota %q: give a number of attempts and a period of whole seconds, as in 1000/1d or 10/90s", text)
	}
	f.quota = client.Quota{Limit: limit, PeriodSeconds: int64(period / time.Second)}
	return nil
}

// quotaText formats a quota as its flag takes it.
func quotaText(q client.Quota) string {
	n, unit := q.PeriodSeconds, "s"
	for _, next := range []struct {
		factor int64
		unit   string
	}{{60, "m"}, {60, "h"}, {24, "d"}} {
		if n%next.factor != 0 {
			break
		}
		n, unit = n/next.factor, next.unit
	}
	return fmt.Sprintf("%d/%d%s", q.Limit, n, unit)
}

// quotaUsageText formats a quota with its present period.
func quotaUsageText(q *client.QuotaUsage, now time.Time) string {
	if q.PeriodStartedAt == nil {
		return quotaText(q.Quota) + ", unused"
	}
	return fmt.Sprintf("%s, %d used since %s", quotaText(q.Quota), q.Used, terminal.MomentText(q.PeriodStartedAt, now))
}

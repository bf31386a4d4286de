package flagvalue

import (
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/timezone"
)

// A Moment is a flag value for a point in time: a duration relative to now, or a time, which is
// local if it has no zone.
type Moment struct {
	at     time.Time
	offset time.Duration
}

// UnmarshalText parses the flag's value.
func (m *Moment) UnmarshalText(text []byte) error {
	s := string(text)
	*m = Moment{}
	if d, err := ParseDuration(s); err == nil {
		if d <= 0 {
			return fmt.Errorf("%q is not above 0", s)
		}
		m.offset = d
		return nil
	}
	var err error
	local, zoneErr := timezone.Local()
	switch m.at, err = pasted.Time(s, local); {
	case errors.Is(err, pasted.ErrNoTime):
		return fmt.Errorf("%q is neither a time like 2026-06-10T14:30:00Z or 2026-06-10, nor a duration like 90m", s)
	case err != nil && zoneErr != nil:
		return fmt.Errorf("%q: %w; %w", s, err, zoneErr)
	case err != nil:
		return fmt.Errorf("%q: %w", s, err)
	}
	return nil
}

// Ago returns the time, counting a duration back from now. It is zero if the flag is unset.
func (m Moment) Ago(now time.Time) time.Time {
	if m.offset == 0 {
		return m.at
	}
	return now.Add(-m.offset)
}

// Ahead returns the time, counting a duration forward from now. It is zero if the flag is unset.
func (m Moment) Ahead(now time.Time) time.Time {
	if m.offset == 0 {
		return m.at
	}
	return now.Add(m.offset)
}

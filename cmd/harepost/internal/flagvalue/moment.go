package flagvalue

import (
	"fmt"
	"time"
)

// A Moment is a flag value for a point in time: RFC 3339, a local date and time, or a duration
// relative to now.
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
	for _, layout := range []string{time.RFC3339Nano, time.DateTime, time.DateOnly} {
		if t, err := time.ParseInLocation(layout, s, time.Local); err == nil {
			m.at = t
			return nil
		}
	}
	return fmt.Errorf("%q is neither a time like 2026-06-10T14:30:00Z or 2026-06-10, nor a duration like 90m", s)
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

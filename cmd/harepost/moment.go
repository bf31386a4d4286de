package main

import (
	"fmt"
	"time"
)

// A moment is a flag value for a point in time: RFC 3339, a local date and time, or a duration
// relative to now.
type moment struct {
	at     time.Time
	offset time.Duration
}

// UnmarshalText parses the flag's value.
func (m *moment) UnmarshalText(text []byte) error {
	s := string(text)
	*m = moment{}
	if d, err := parseDuration(s); err == nil {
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

// ago returns the time, counting a duration back from now. It is zero if the flag is unset.
func (m moment) ago(now time.Time) time.Time {
	if m.offset == 0 {
		return m.at
	}
	return now.Add(-m.offset)
}

// ahead returns the time, counting a duration forward from now. It is zero if the flag is unset.
func (m moment) ahead(now time.Time) time.Time {
	if m.offset == 0 {
		return m.at
	}
	return now.Add(m.offset)
}

// timeText formats t in the local time zone, or returns "-" if it is unset.
func timeText(t *time.Time) string {
	if t == nil || t.IsZero() {
		return "-"
	}
	return t.Local().Format(time.DateTime)
}

// momentText formats t with its distance from now, such as "(5 min ago)".
func momentText(t *time.Time, now time.Time) string {
	if t == nil || t.IsZero() {
		return "-"
	}
	return timeText(t) + " (" + relativeText(t.Sub(now)) + ")"
}

// relativeText formats a distance from now in whole units.
func relativeText(d time.Duration) string {
	form := "in %d %s"
	if d < 0 {
		d, form = -d, "%d %s ago"
	}
	switch {
	case d < time.Second:
		return "now"
	case d < time.Minute:
		return fmt.Sprintf(form, d/time.Second, "s")
	case d < time.Hour:
		return fmt.Sprintf(form, d/time.Minute, "min")
	case d < 48*time.Hour:
		return fmt.Sprintf(form, d/time.Hour, "h")
	}
	return fmt.Sprintf(form, d/(24*time.Hour), "days")
}

package phrase

import (
	"fmt"
	"time"
)

// EmptyPeriod returns the warning about a filter whose period has no duration, or "". A zero time is not given.
func EmptyPeriod(startName string, start time.Time, endName string, end time.Time) string {
	if end.IsZero() || start.Before(end) {
		return ""
	}
	return fmt.Sprintf("the period is empty, because %s %s is not earlier than %s %s: to select a whole day, end the period with the next day",
		startName, start.UTC().Format(time.RFC3339Nano), endName, end.UTC().Format(time.RFC3339Nano))
}

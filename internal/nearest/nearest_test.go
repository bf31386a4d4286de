package nearest

import (
	"strings"
	"testing"
)

func TestNamesAreTypingErrorsOrElseParts(t *testing.T) {
	names := []string{"", "order.paid", "order.paid", "order.laid", "Acme", "Acme Corp", "invoice.paid", "Müller", "a1", "a2", "a3", "a4"}
	for text, want := range map[string]string{
		"order.payd": "order.paid,order.laid",
		"order.lai":  "order.laid,order.paid",
		"amce":       "Acme",
		"ACME":       "Acme",
		"muller":     "Müller",
		"paid":       "order.paid,invoice.paid",
		"a5":         "a1,a2,a3",
		"x":          "",
		"ce":         "",
		"shipment":   "",
	} {
		if got := strings.Join(Names(text, names), ","); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestByWordsPrefersLongWordsAndThenSmallDistance(t *testing.T) {
	names := []string{"rate-limit", "memory-budget-bytes", "backup-interval", "backup-to", "data-dir", "backup-keep-days", "backup-log-interval"}
	for text, want := range map[string]string{
		"MEMORY_LIMIT": "memory-budget-bytes",
		"signing-dir":  "",
		"backup-dir":   "backup-to,backup-interval,backup-keep-days",
		"datadir":      "",
		"":             "",
	} {
		if got := strings.Join(ByWords(text, names), ","); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

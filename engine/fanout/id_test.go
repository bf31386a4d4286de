package fanout

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/internal/ksuid"
	"github.com/harepost/harepost/test/randtest"
)

func TestIDMatchesKnownText(t *testing.T) {
	const text = "msg_371bc3eSyvxDvEKfbE4Lxogo9K2"
	id := IDOf(delivery.FirstID(time.UnixMilli(1766073600123)))
	for i := range 15 {
		id[5+i] = byte(i)
	}
	if got := MessagePrefix.Format(id); got != text {
		t.Errorf("Format = %s, want %s", got, text)
	}
	if got, ok := MessagePrefix.Parse(text); !ok || got != id {
		t.Errorf("Parse = %x, %t, want %x", got, ok, id)
	}
	if _, exact := id.Short(); exact {
		t.Error("Short reports a foreign id as exact")
	}
}

func TestParseRejectsMalformedIDs(t *testing.T) {
	for _, text := range []string{
		"", "msg_", "app_371bc3eSyvxDvEKfbE4Lxogo9K2", "msg_371bc3eSyvxDvEKfbE4Lxogo9K",
		"msg_371bc3eSyvxDvEKfbE4Lxogo9K-", "msg_" + strings.Repeat("z", ksuid.Chars),
	} {
		if _, ok := MessagePrefix.Parse(text); ok {
			t.Errorf("Parse accepts %q", text)
		}
	}
}

func TestIDOfIsReversibleAndKeepsOrder(t *testing.T) {
	ids := rapid.Custom(func(t *rapid.T) delivery.ID {
		sequence := rapid.Uint64Range(idEpoch*1000<<16, 4e12<<16).Draw(t, "sequence")
		return delivery.MakeID(sequence, rapid.Uint64().Draw(t, "random"))
	})
	randtest.Check(t, func(t *rapid.T) {
		a, b := ids.Draw(t, "a"), ids.Draw(t, "b")
		if back, exact := IDOf(a).Short(); !exact || back != a {
			t.Fatalf("%s came back as %s", a, back)
		}
		got := strings.Compare(AppPrefix.Format(IDOf(a)), AppPrefix.Format(IDOf(b)))
		if want := strings.Compare(a.String(), b.String()); got != want {
			t.Fatalf("%s and %s compare as %d, want %d", a, b, got, want)
		}
	})
}

func TestAttemptIDsAscend(t *testing.T) {
	now := time.UnixMilli(1766073600123)
	recent := delivery.Sequence(now)
	var last ID
	for i, c := range []struct {
		delivery delivery.ID
		attempt  delivery.Attempt
	}{
		{delivery.MakeID(recent-1, 9), delivery.Attempt{Number: 1, CreatedAt: now}},
		{delivery.MakeID(recent, 5), delivery.Attempt{Number: 1, CreatedAt: now}},
		{delivery.MakeID(recent, 5), delivery.Attempt{Number: 2, CreatedAt: now}},
		{delivery.MakeID(recent+1, 1), delivery.Attempt{Number: 1, CreatedAt: now}},
		{delivery.MakeID(1, 1), delivery.Attempt{Number: 1, CreatedAt: now.Add(time.Millisecond)}},
	} {
		id := AttemptID(c.delivery, &c.attempt)
		if id.Compare(last) <= 0 || !id.Time().Equal(c.attempt.CreatedAt) {
			t.Errorf("id %d is %x at %v, after %x", i, id, id.Time(), last)
		}
		last = id
	}
}

package budget

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/coretest"
)

func TestLongResponsesHaveAPace(t *testing.T) {
	const responseBytes = 16 << 10
	c := coretest.New(t)
	l, now := New(c, maxDefaultBytes, func() {}), c.Now()
	stored := func(p Payer, at time.Time) (bytes int64) {
		for l.PayResponse(p, responseBytes, at) {
			bytes += responseBytes
		}
		return bytes
	}
	noisy, other := Payer{1, fanout.ID{1}}, Payer{1, fanout.ID{2}}
	if first, next := stored(noisy, now), stored(noisy, now.Add(time.Second)); first != 2<<20 || next != 64<<10 {
		t.Errorf("stored %d bytes, and %d a second later; want 2 MiB and 64 KiB", first, next)
	}
	if got := stored(other, now.Add(time.Second)); got != 2<<20 {
		t.Errorf("another application stored %d bytes, want 2 MiB", got)
	}
}

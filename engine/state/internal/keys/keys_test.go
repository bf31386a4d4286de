package keys

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// The result lies strictly between the bounds, and exists for distant bounds.
func TestBetween(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		bounds := [2][]byte{make([]byte, 1+rng.IntN(30)), make([]byte, 1+rng.IntN(30))}
		for _, k := range bounds {
			for i := range k {
				k[i] = byte(rng.IntN(3) * 127)
			}
		}
		lower, upper := bounds[0], bounds[1]
		switch bytes.Compare(lower, upper) {
		case 0:
			continue
		case 1:
			lower, upper = upper, lower
		}
		if m := Between(lower, upper); m != nil && (bytes.Compare(m, lower) <= 0 || bytes.Compare(m, upper) >= 0) {
			t.Fatalf("between %x and %x: %x", lower, upper, m)
		}
	}
	if m := Between([]byte{1, 0}, []byte{1, 200}); len(m) == 0 {
		t.Error("nothing between two keys that are far apart")
	}
}

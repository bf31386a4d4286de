package harness

import (
	"encoding/json"
	"testing"

	"pgregory.net/rapid"

	"github.com/harepost/harepost/test/randtest"
)

func TestSequenceSetEqualsModel(t *testing.T) {
	randtest.Check(t, func(t *rapid.T) {
		numbers := rapid.SliceOf(rapid.Uint32Range(0, 300))
		a, b := numbers.Draw(t, "a"), numbers.Draw(t, "b")
		n := rapid.Uint64Range(0, 330).Draw(t, "n")
		setA, setB := fill(t, a), fill(t, b)
		var minus, from uint64
		for v := range setA.model {
			if !setB.model[v] {
				minus++
			}
			if uint64(v) >= n {
				from++
			}
		}
		if got := setA.set.CountMissing(setB.set); got != minus {
			t.Fatalf("a minus b has %d, want %d", got, minus)
		}
		if got := setA.set.CountFrom(n); got != from {
			t.Fatalf("%d from %d on, want %d", got, n, from)
		}
		text, err := json.Marshal(setA.set)
		if err != nil {
			t.Fatal(err)
		}
		var back Sequences
		if err := json.Unmarshal(text, &back); err != nil {
			t.Fatal(err)
		}
		if back.CountMissing(setA.set)+setA.set.CountMissing(back) != 0 {
			t.Fatalf("%s became %v", text, back)
		}
	})
}

type filled struct {
	set   Sequences
	model map[uint32]bool
}

func fill(t *rapid.T, numbers []uint32) filled {
	s := &SequenceSet{words: NewSequenceSet().words[:8]} // small, so that scans are fast
	model := map[uint32]bool{}
	for _, n := range numbers {
		if fresh := s.Add(n); fresh == model[n] {
			t.Fatalf("adding %d: fresh %t, known %t", n, fresh, model[n])
		}
		model[n] = true
	}
	return filled{s.Export(), model}
}

package cputime

import (
	"crypto/sha256"
	"testing"
	"testing/synctest"
)

func TestMeasureCountsComputation(t *testing.T) {
	data := make([]byte, 1<<20)
	for range 10_000 { // some systems count only in ticks
		used, ok := Measure(func() { sha256.Sum256(data) })
		if ok != supported || used < 0 {
			t.Fatalf("%s, measured = %t", used, ok)
		}
		if used > 0 || !supported {
			return
		}
	}
	t.Error("hashing took no time")
}

func TestMeasureHoldsABoundedNumberOfThreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		for range maxMeasuring {
			go Measure(func() { <-release })
		}
		synctest.Wait()
		called := false
		if _, ok := Measure(func() { called = true }); ok || !called {
			t.Errorf("above the bound: measured = %t, called = %t", ok, called)
		}
		close(release)
		synctest.Wait()
		if _, ok := Measure(func() {}); ok != supported {
			t.Errorf("below the bound again: measured = %t", ok)
		}
	})
}

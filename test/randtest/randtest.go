// Package randtest gives random tests their size and their source of randomness.
//
// Each test names its size for a normal run. With -short, as `make test` runs it, it is
// a quarter of that; HAREPOST_CRASH_N makes it larger, as in `make crash`.
//
// A test's seeds follow from its name, so every run of a commit tries the same cases.
// HAREPOST_SEED=new draws new seeds, as the long campaigns do. HAREPOST_SEED with a number repeats
// one run: every test logs its seed in that form.
package randtest

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"testing"
)

const (
	seedVariable = "HAREPOST_SEED"
	sizeVariable = "HAREPOST_CRASH_N"

	// newSeeds is the HAREPOST_SEED that asks for new seeds.
	newSeeds = "new"
	// shortDivisor is how much smaller a run is with -short.
	shortDivisor = 4
	// scaleUnit is the HAREPOST_CRASH_N at which Scaled returns the normal size.
	scaleUnit = 30
)

// Seed returns the seed of a test, and logs it.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := seedOfRun(t, 0)
	t.Logf("%s=%d", seedVariable, seed)
	return seed
}

// Source returns a source of randomness with the seed that Seed returns.
func Source(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

// Shared returns a source of randomness that several goroutines may use.
func Shared(seed uint64) *rand.Rand { return rand.New(&lockedSource{source: rand.NewPCG(seed, 0)}) }

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}

// Repeats reports whether HAREPOST_SEED is a number, which asks for one run with that seed.
func Repeats() bool {
	text := os.Getenv(seedVariable)
	return text != "" && text != newSeeds
}

// seedOfRun returns the seed for one of a test's runs.
func seedOfRun(t testing.TB, run int) uint64 {
	t.Helper()
	text := os.Getenv(seedVariable)
	switch text {
	case "":
		sum := sha256.Sum256(fmt.Append(nil, t.Name(), " ", run))
		return binary.BigEndian.Uint64(sum[:])
	case newSeeds:
		return rand.Uint64()
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%q is neither a number nor %q", seedVariable, text, newSeeds)
	}
	return seed
}

// Each runs f in a subtest for each of runs seeds, or once if HAREPOST_SEED is a number.
func Each(t *testing.T, runs int, f func(t *testing.T, seed uint64)) {
	t.Helper()
	if Repeats() {
		f(t, seedOfRun(t, 0))
		return
	}
	for run := range Runs(t, runs) {
		seed := seedOfRun(t, run)
		t.Run(fmt.Sprint(seedVariable, "=", seed), func(t *testing.T) { f(t, seed) })
	}
}

// Runs returns the number of repetitions for a test: normal, reduced by -short, and at least
// HAREPOST_CRASH_N.
func Runs(t testing.TB, normal int) int {
	t.Helper()
	return max(Number(t, sizeVariable, 0), shorter(normal))
}

// Scaled returns the step count for a test with many short steps. HAREPOST_CRASH_N=300 gives ten
// times the normal count.
func Scaled(t testing.TB, normal int) int {
	t.Helper()
	if n := Number(t, sizeVariable, 0); n > 0 {
		return normal * max(1, n/scaleUnit)
	}
	return shorter(normal)
}

func shorter(normal int) int {
	if testing.Short() {
		return (normal + shortDivisor - 1) / shortDivisor
	}
	return normal
}

// Number returns the number in an environment variable. The last argument is the default.
func Number(t testing.TB, variable string, otherwise int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		t.Fatalf("%s=%q is not a positive number", variable, text)
	}
	return n
}

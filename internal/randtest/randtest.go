// Package randtest gives random tests their size and their source of randomness.
//
// Each test names its size for a normal run. With -short, as `make test` runs it, it is
// a quarter of that; HAREPOST_CRASH_N makes it larger, as in `make crash`. HAREPOST_SEED
// repeats one run: every test logs its seed in that form.
package randtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

const (
	seedVariable = "HAREPOST_SEED"
	sizeVariable = "HAREPOST_CRASH_N"

	// shortDivisor is how much smaller a run is with -short.
	shortDivisor = 4
	// scaleUnit is the HAREPOST_CRASH_N at which Scaled returns the normal size.
	scaleUnit = 30
)

// Seed returns the seed of a test, HAREPOST_SEED or a new one, and logs it.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, given := fixed(t)
	if !given {
		seed = rand.Uint64()
	}
	t.Logf("%s=%d", seedVariable, seed)
	return seed
}

// Source returns a source of randomness with the seed that Seed returns.
func Source(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}

func fixed(t testing.TB) (seed uint64, given bool) {
	t.Helper()
	text := os.Getenv(seedVariable)
	if text == "" {
		return 0, false
	}
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%q is not a seed", seedVariable, text)
	}
	return seed, true
}

// Each runs f in a subtest for each of runs random seeds, or once with HAREPOST_SEED.
func Each(t *testing.T, runs int, f func(t *testing.T, seed uint64)) {
	t.Helper()
	if seed, given := fixed(t); given {
		f(t, seed)
		return
	}
	for range Runs(t, runs) {
		seed := rand.Uint64()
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

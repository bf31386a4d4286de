package harnesstest

import "testing"

// Long skips a test with -short: one that takes more than some seconds. `make test` has
// -short, `make test-long` runs everything.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
}

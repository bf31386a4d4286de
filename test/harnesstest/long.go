package harnesstest

import "testing"

// Long skips a test with -short: one that takes more than some seconds. `make test` has
// -short, and `make test-long` runs the rest.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("long: make test-long runs it")
	}
}

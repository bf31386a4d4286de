// Package torture holds the tests that run test/internal/torture against real processes: faults, catching
// up from a snapshot, and an upgrade from the last release. It has no other code.
//
// By default the tests inject only a few short faults. `make cluster-torture` and `make
// cluster-catchup` run the same tests for much longer. The tests exist only on Linux.
package torture

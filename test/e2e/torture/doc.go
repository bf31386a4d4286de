// Package torture holds the tests that run test/internal/torture against real processes: faults, catching
// up from a snapshot, and an upgrade from the last release. It has no other code.
//
// The tests play a few short events. `make cluster-torture` and `make cluster-catchup` run them at
// length. They exist only on Linux.
package torture

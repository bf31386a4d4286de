package harnesstest

import (
	"errors"
	"os"
	"testing"

	"github.com/harepost/harepost/bench/harness"
)

// NameServer starts a name server on loopback that ends with the test.
func NameServer(t testing.TB) *harness.NameServer {
	t.Helper()
	n, err := harness.NewNameServer("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// Address returns a loopback address for a server that is started later.
func Address(t testing.TB) string {
	t.Helper()
	address, err := harness.FreeAddress("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	return address
}

// Postgres starts a PostgreSQL server on loopback that ends with the test.
func Postgres(t testing.TB) *harness.Postgres {
	t.Helper()
	p, err := harness.NewPostgres(t.Context(), os.TempDir()) // only its owner can enter t.TempDir
	if errors.Is(err, harness.ErrNoPostgres) {
		Missing(t, "install PostgreSQL (.ci/run lists the Debian packages)")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return p
}

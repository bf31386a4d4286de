package cmdtest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
)

// Timeout bounds every wait for a command or a process. It is long because test machines are
// busy; only a failing test reaches it.
const Timeout = 60 * time.Second

// Context returns a context that ends after Timeout, or with the test.
func Context(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	t.Cleanup(cancel)
	return ctx
}

// Eventually waits until the text that get returns contains want.
func Eventually(t testing.TB, want string, get func() string) {
	t.Helper()
	var got string
	if harness.Poll(Context(t), 10*time.Millisecond, func() (bool, error) {
		got = get()
		return strings.Contains(got, want), nil
	}) != nil {
		t.Fatalf("no %q after %s:\n%s", want, Timeout, got)
	}
}

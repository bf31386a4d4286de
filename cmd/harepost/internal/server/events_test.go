package server

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

func TestServeRefusesContradictingEventFlags(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		args = append([]string{"serve", "--data-dir", filepath.Join(t.TempDir(), "data")}, args...)
		if status, _, stderr := runHere(t, args...); status != exit.Usage || !strings.Contains(stderr, want) {
			t.Errorf("%q: status %d, stderr %q; want status 2 and %q", args, status, stderr, want)
		}
	}
	const url = "--events-url=https://ops.example.com/harepost"
	f("--events-url: only https", "--events-url=http://ops.example.com/")
	f("or set --allow-http-targets", "--events-url=http://10.0.0.5/events")
	f("--events-url: it does not begin with https://", "--events-url=ops.example.com")
	f("require --events-url", "--events-secret=whsec_x")
	f("cannot be used together", url, "--events-secret=whsec_x", "--events-secret-file=x")
	f("--events-secret: it is not", url, "--events-secret=whsec_x")
	f("--events-secret-file: open", url, "--events-secret-file="+filepath.Join(t.TempDir(), "absent"))
	f("in ascending order", "--events-failing-after=6h,1h")
	f("in ascending order", "--events-failing-after=0s,1h")
	f("in ascending order", "--events-failing-after=soon")
	f("must not be negative", "--events-lag=-1s")
	f("must not be negative", "--events-dead-letters=-1")
}

package server

import (
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/harepost/harepost/api"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

func TestCheckRefusesWhatTheStartRefuses(t *testing.T) {
	t.Parallel()
	f := func(want string, args ...string) {
		t.Helper()
		for _, command := range [][]string{{"serve", "--check"}, {"serve"}} {
			status, _, stderr := runHere(t, append(append(command, "--data-dir", t.TempDir()), args...)...)
			if status != exit.Usage || !strings.Contains(stderr, want) {
				t.Errorf("%q %q: status %d, stderr %q; want status 2 and %q", command, args, status, stderr, want)
				return
			}
		}
	}
	f("--max-metadata-bytes 16384 must not exceed --max-request-bytes 10", "--max-request-bytes", "10KB")
	f(`--inbox-listen "8081" is not HOST:PORT`, "--inbox-listen", "8081")
	f(`--inbox-listen "127.0.0.1:70000": the port`, "--inbox-listen", "127.0.0.1:70000")
	f("--listen and --inbox-listen both have", "--inbox-listen", "127.0.0.1:8080")
	f("--listen and --pprof both have", "--pprof", "127.0.0.1:8080")
	f("--listen and --cluster-addr both have", "--node-id", "n1", "--cluster-addr", "127.0.0.1:8080")
	f("--unix-socket: a socket path is limited", "--unix-socket", "/"+strings.Repeat("s", 107))
}

func TestCheckAcceptsFreePortsAndNamedInboxPort(t *testing.T) {
	t.Parallel()
	status, _, stderr := runHere(t, "serve", "--check", "--data-dir", "x", "--listen", "127.0.0.1:0", "--pprof", "127.0.0.1:0", "--inbox-listen", ":https")
	if status != exit.OK {
		t.Errorf("status %d, stderr %q", status, stderr)
	}
}

// The API validates its options too, but with Go's names, and only after --check would have ended.
func TestAPIAcceptsEveryNumberThatLoadAccepts(t *testing.T) {
	t.Parallel()
	defaults := mustParseServe(t, "--data-dir", "x")
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Cmd]()) {
		if kind := field.Type.Kind(); kind != reflect.Int && kind != reflect.Int64 {
			continue
		}
		for _, value := range []int64{-1, 0, 1, 1 << 24, 1 << 62} {
			c := *defaults
			reflect.ValueOf(&c).Elem().FieldByIndex(field.Index).SetInt(value)
			cfg, err := c.Load(io.Discard)
			if err != nil {
				continue
			}
			if _, err := api.New(nil, (&Server{cfg: cfg, log: cfg.logger}).apiOptions()); err != nil {
				t.Errorf("--%s %d passes the check, but: %v", field.Tag.Get("name"), value, err)
			}
		}
	}
}

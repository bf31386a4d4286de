package engine

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/transport"
)

// guarded returns options that allow only these addresses.
func guarded(t *testing.T, fs vfs.FS, allow ...string) Options {
	t.Helper()
	to := transport.Options{Logger: quiet, Resolver: "127.0.0.1:1"}
	for _, a := range allow {
		to.EgressAllow = append(to.EgressAllow, netip.MustParsePrefix(a))
	}
	tr, err := transport.New(to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tr.Close)
	o := testOptions(t, fs)
	o.Transport, o.DevLoopback = tr, false
	return o
}

// The address is checked at every attempt. Only trusted accounts see it in the error.
func TestAttemptAtARefusedAddressNamesItForTrustedAccounts(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	var clock wallClock
	o := guarded(t, fs, "127.0.0.0/8")
	o.Now = clock.now
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	made, err := e.CreateTrustedAccount(context.Background(), "own")
	if err != nil {
		t.Fatal(err)
	}
	s := sendTo(targetOf(t, "http://127.0.0.1:9/hook"), "x")
	s.NotBefore = clock.now().Add(time.Hour)
	r, err := e.Send(context.Background(), made.Account.ID, s)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}

	clock.set(time.Hour)
	o = guarded(t, fs)
	o.Now = clock.now
	e = openEngine(t, o)
	if !e.Trusted(made.Account.ID) {
		t.Error("the account is not trusted after a restart")
	}
	d := await(t, e, made.Account.ID, r.ID)
	if len(d.Attempts) != 1 || d.Status != StatusRejected {
		t.Fatalf("%s after %d attempts", d.Status, len(d.Attempts))
	}
	if text := d.Attempts[0].Error; !strings.HasPrefix(text, "address_blocked: the target's address is not allowed: ") || !strings.Contains(text, "--egress-allow 127.0.0.1/32") {
		t.Errorf("error %q", text)
	}
	if reason := e.attempts.Refusals.Report(newAccount(t, e), &transport.BlockedError{Host: s.Target.Host}); reason != "" {
		t.Errorf("another account reads %q", reason)
	}
}

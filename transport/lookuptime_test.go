package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/transport/internal/dnsclient"
)

// silence returns a client of three name servers whose dials hang until their context ends.
func silence() *dnsclient.Client {
	c := dnsclient.New("127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3")
	c.Dialer = net.Dialer{ControlContext: func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
		<-ctx.Done()
		return ctx.Err()
	}}
	return c
}

// hangDials makes the sockets of tr's lookups hang for which selected returns true. Under synctest the
// clock advances while a dial hangs, and stands still while a real socket waits for its response.
func hangDials(tr *Transport, selected func() bool) {
	tr.resolver.client.Dialer.ControlContext = func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
		if !selected() {
			return nil
		}
		<-ctx.Done()
		return ctx.Err()
	}
}

// A lookup times out after five seconds even without a caller's deadline, both when all servers are
// silent and when no slot is free.
func TestLookupsTimeOutWithoutDeadline(t *testing.T) {
	for name, ask := range map[string]func(*resolver) error{
		"TXT": func(r *resolver) error {
			_, err := r.txt(context.Background(), "_harepost-challenge.a.example")
			return err
		},
		"addresses": func(r *resolver) error {
			_, _, err := r.addresses(context.Background(), "a.example")
			return err
		},
	} {
		for _, full := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				r := newResolver(silence(), 1, 1000, 1)
				defer r.close()
				if full {
					r.slots <- struct{}{}
				}
				began := time.Now()
				err := ask(r)
				var failed *LookupError
				if !errors.As(err, &failed) || failed.NotFound {
					t.Errorf("%s, no slot free %t: %v", name, full, err)
				}
				if took := time.Since(began); took != 5*time.Second {
					t.Errorf("%s, no slot free %t: it gave up after %s, want 5s", name, full, took)
				}
			})
		}
	}
}

// Lookups get a burst of a tenth of a second and are evenly spaced after that.
func TestLookupsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond = 50
		r := newResolver(silence(), 1000, perSecond, 1)
		defer r.close()
		began := time.Now()
		for n := range 50 {
			if err := r.slot(context.Background()); err != nil {
				t.Fatal(err)
			}
			earliest := time.Duration(max(0, n+1-perSecond/10)) * time.Second / perSecond
			if took := time.Since(began); took < earliest-time.Millisecond || took > earliest+time.Second/perSecond {
				t.Errorf("lookup %d began after %s, want %s", n+1, took, earliest)
			}
		}
	})
}

// A lookup that the rate limit would delay past its deadline fails immediately.
func TestLookupBeyondTheRateHoldsNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newResolver(silence(), 1, 1, 1)
		defer r.close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second/2)
		defer cancel()
		if err := r.slot(ctx); err != nil {
			t.Fatal(err)
		}
		<-r.slots
		if err := r.slot(ctx); err == nil {
			t.Error("two within half a second, at one a second")
		}
		if len(r.slots) != 0 {
			t.Error("a slot is held")
		}
	})
}

// However many names of one owner hang, the lookups of others start immediately, also of a name
// that the owner has asked for first.
func TestOneOwnerUsesHalfOfTheLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots = 8
		r := newResolver(silence(), slots, 1000, 1)
		defer r.close()
		ask := func(owner uint64, name string, want int) {
			t.Helper()
			go r.addresses(ownedBy(owner), name)
			if synctest.Wait(); len(r.slots) != want {
				t.Fatalf("%d lookups run after owner %d asked for %s, want %d", len(r.slots), owner, name, want)
			}
		}
		for n := range r.maxCalls {
			ask(1, fmt.Sprintf("n%d.example", n), min(n+1, slots/2))
		}
		ask(2, "other.example", slots/2+1)
		ask(0, "n20.example", slots/2+2)
		if r.close(); len(r.shares) != 0 {
			t.Errorf("%d shares are left", len(r.shares))
		}
	})
}

// A name with silent name servers delays only the first sends to it.
func TestCheckDoesNotWaitForANameThatHasJustBeenSilent(t *testing.T) {
	dns := serveDNS(t)
	req := to(receiver(t, responding(always(reply(200, "", "Connection: close")))), "POST", "/", "{}")
	req.Host = "silent.example.com"
	for address, want := range map[string]Outcome{"127.0.0.1": Delivered, "::1": Rejected} {
		dns.set(req.Host, address)
		synctest.Test(t, func(t *testing.T) {
			tr, isSilent := open(t, dns.use, func(o *Options) { o.EgressAllow = loopback[:1] }), true
			hangDials(tr, func() bool { return isSilent })
			goUnanswered := func() {
				if err := tr.CheckHost(t.Context(), req.Host, req.Port); !timedOut(err) {
					t.Fatalf("the name server was not silent: %v", err)
				}
			}
			checkAfter := func(pause time.Duration, wantKnown bool) {
				t.Helper()
				time.Sleep(pause)
				if known, err := tr.CheckKnown(req.Host, req.Port); known != wantKnown {
					t.Errorf("known %t, %v", known, err)
				}
			}
			goUnanswered()
			for range 3 {
				checkAfter(unansweredMemory-time.Second, true)
			}
			checkAfter(unansweredMemory, false)

			goUnanswered()
			isSilent = false
			checkAfter(lookupFailedTTL, true)
			if res := do(tr, req); res.Outcome != want {
				t.Errorf("the name resolves to %s again: %+v", address, res)
			}
			checkAfter(dnsclient.MaxTTL, false)
		})
	}
}

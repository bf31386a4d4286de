package admission

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
)

func TestLookupsLeakNoSlotAfterTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLookups()
		holders := map[string]account.ID{}
		// Exceed both each account's limit and the total.
		for a := range account.ID(lookupsAccepting/LookupsPerAccount + 1) {
			for i := range LookupsPerAccount + 1 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				if name := fmt.Sprint(a, i); l.Acquire(ctx, a, name) {
					holders[name] = a
				}
				cancel()
			}
		}
		if len(holders) != lookupsAccepting {
			t.Errorf("%d slots were acquired, want %d", len(holders), lookupsAccepting)
		}
		for name, a := range holders {
			l.Release(a, name)
		}
		if len(l.accounts) != 0 || len(l.all) != 0 {
			t.Errorf("%d accounts still hold %d slots", len(l.accounts), len(l.all))
		}
	})
}

// A name with silent name servers holds only one lookup slot.
func TestSendsToOneNameShareASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLookups()
		acquire := func(name string, wait time.Duration, want bool) {
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			defer cancel()
			if got := l.Acquire(ctx, 1, name); got != want {
				t.Errorf("%s got a slot within %s: %t", name, wait, got)
			}
		}
		const sends = 100
		for range sends {
			acquire("silent", time.Second, true)
		}
		for i := range LookupsPerAccount - 1 {
			acquire(fmt.Sprint(i), time.Second, true)
		}
		for range sends - 1 {
			l.Release(1, "silent")
		}
		// The first send to a further name gives up, and the later ones continue to wait.
		go acquire("late", time.Second, false)
		synctest.Wait()
		go acquire("late", time.Hour, true)
		go acquire("late", time.Hour, true)
		time.Sleep(time.Minute)
		l.Release(1, "silent")
		time.Sleep(2 * time.Hour)
		if len(l.all) != LookupsPerAccount {
			t.Errorf("%d slots are held", len(l.all))
		}
	})
}

package admission

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
)

func TestLookupsLeakNoSlotAfterTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLookups()
		var holders []account.ID
		// Exceed both each account's limit and the total.
		for a := range account.ID(lookupsAccepting/LookupsPerAccount + 1) {
			for range LookupsPerAccount + 1 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				if l.Acquire(ctx, a) {
					holders = append(holders, a)
				}
				cancel()
			}
		}
		if len(holders) != lookupsAccepting {
			t.Errorf("%d slots were acquired, want %d", len(holders), lookupsAccepting)
		}
		for _, a := range holders {
			l.Release(a)
		}
		if len(l.accounts) != 0 || len(l.all) != 0 {
			t.Errorf("%d accounts still hold %d slots", len(l.accounts), len(l.all))
		}
	})
}

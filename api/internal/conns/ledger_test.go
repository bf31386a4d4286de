package conns

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

func customer(account engine.AccountID, app int) Payer {
	return Payer{Account: account, App: fanout.ID{1, byte(app), byte(app >> 8)}}
}

// fill lets 100 applications of an account take all that they may, and returns the sum.
func (l *ledger) fill(account engine.AccountID) (sum int64) {
	for app := range 100 {
		n := l.free(customer(account, app))
		l.add(customer(account, app), n)
		sum += n
	}
	return sum
}

// Customers' slow downloads, uploads and connections leave the account its share.
func TestCustomersTogetherLeaveAnAccountItsShare(t *testing.T) {
	l := newLedger(64, 16, 2, 1)
	if got := l.free(customer(1, 0)); got != 2 {
		t.Errorf("an application may take %d, want 2", got)
	}
	for account, want := range []int64{16, 16, 0} {
		if got := l.fill(engine.AccountID(account + 1)); got != want {
			t.Errorf("the customers of account %d took %d, want %d", account+1, got, want)
		}
	}
	l.add(Anonymous, l.free(Anonymous))
	if got := l.free(Payer{Account: 1}); got != 16 {
		t.Errorf("the account may take %d, want 16", got)
	}
	for p, n := range l.byPayer {
		l.add(p, -n)
	}
	if l.total != 0 || l.customers != 0 || len(l.byPayer) > 0 || len(l.accountCustomers) > 0 {
		t.Errorf("after all is released: %+v", l)
	}

	l = newLedger(64, 56, 2, 1) // an operator has raised the account's share
	for account := range engine.AccountID(4) {
		l.fill(account + 1)
	}
	if got := l.free(Payer{Account: 1}); got != 56 {
		t.Errorf("the account may take %d, want 56", got)
	}
}

func TestUnverifiedBodiesTakeNothingFromAccounts(t *testing.T) {
	for inboxBytes, share := range map[int]int64{4: 8, 25: 25} { // a share always fits the largest body
		var b bodyBudget
		b.init(&Config{BodyBytes: 64, AccountBodyBytes: 16, InboxBytes: inboxBytes})
		inbox := func(n byte) Payer { return Payer{Account: 1, App: fanout.ID{n}, Unverified: true} }
		f := func(what string, p Payer, n int64, want bool) {
			t.Helper()
			if got := b.reserve(p, n); got != want {
				t.Errorf("with bodies of up to %d bytes, %s: got %t, want %t", inboxBytes, what, got, want)
			}
		}
		f("an inbox takes its share", inbox(1), share, true)
		f("it takes more", inbox(1), 1, false)
		f("a second inbox takes its share", inbox(3), share, true)
		f("a third exceeds the share of their account", inbox(2), 1, false)
		f("an inbox of another account takes its share", Payer{Account: 2, App: fanout.ID{4}, Unverified: true}, share, true)
		f("the unknown inboxes take theirs", Payer{Unverified: true}, share, true)
		f("an inbox of a third account exceeds the total", Payer{Account: 3, App: fanout.ID{5}, Unverified: true}, 1, false)
		f("the account takes its whole share", Payer{Account: 1}, 16, true)
		b.release(inbox(1), share)
		f("another inbox takes what was released", inbox(2), share, true)
		if got, want := b.bytes(), 4*share+16; got != want {
			t.Errorf("the gauge has %d bytes, want %d", got, want)
		}
	}
}

func TestOnlyHoldersOfAFullShareBlockItsWaiters(t *testing.T) {
	l := newLedger(64, 16, 2, 1)
	f := func(holder, waiter Payer, want bool) {
		t.Helper()
		if l.blocks(holder, waiter) != want {
			t.Errorf("%v blocks %v: want %t", holder, waiter, want)
		}
	}
	f(customer(1, 0), customer(1, 0), true)
	f(customer(1, 0), customer(1, 1), false)
	l.fill(1)
	f(customer(1, 0), customer(1, 99), true)
	f(customer(1, 0), customer(2, 0), false)
	f(Payer{Account: 1}, customer(1, 99), false)
	l.fill(2)
	f(customer(1, 0), customer(3, 0), true)
	f(customer(1, 0), Payer{Account: 1}, false)
	l.add(Payer{Account: 2}, 32)
	f(customer(1, 0), Payer{Account: 1}, true)
}

func TestConnectionsBeyondACustomersShareCanBeDisplaced(t *testing.T) {
	const limit = 2 * appConnectionShare
	tr := New(&Config{Connections: limit, SpareConnections: 1}, metrics.NewSet())
	// wait opens a connection whose request has waited for its turn for longer than any grace.
	wait := func(p Payer) *Conn {
		c := tr.Admit(remoteConn{})
		c.BeginRequest(false)
		c.SetPayer(p)
		_, end := c.BeginWait(time.Hour)
		t.Cleanup(func() { end() })
		tr.AdvanceIdle(time.Hour)
		return c
	}
	var noisy []*Conn
	for range limit {
		noisy = append(noisy, wait(customer(1, 0)))
	}
	for i := range limit - 2 {
		p := Payer{Account: 1}
		if i == 0 {
			p = customer(1, 1)
		}
		if c := wait(p); c.Refusal() != nil {
			t.Fatalf("connection %d of another payer was refused", i)
		}
	}
	for i, c := range noisy {
		if displaced := c.waits.Err() != nil; displaced != (i >= 2) {
			t.Fatalf("connection %d of the customer: displaced = %t, want all but the first two", i, displaced)
		}
	}

	noisy[0].SetPayer(Payer{Account: 1}) // as from a reverse proxy
	noisy[1].Close()
	if n := tr.customers.byPayer[customer(1, 0)]; n != 0 || !noisy[0].HasAccount() {
		t.Errorf("the customer has %d connections, want 0; the account's key counts: %t", n, noisy[0].HasAccount())
	}
}

func TestCustomersBodyWaitsForSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const wait = 3 * time.Second
		tr := New(&Config{Connections: 100, BodyBytes: 256 << 20, AccountBodyBytes: 64 << 20, BodyWait: wait}, metrics.NewSet())
		first, p, began := tr.Admit(remoteConn{}), customer(1, 0), time.Now()
		first.ReserveBody(p, appBodyBytes)
		if tr.Admit(remoteConn{}).ReserveBody(p, 1) || time.Since(began) != wait {
			t.Errorf("want a refusal after %s; %s have passed", wait, time.Since(began))
		}
		time.AfterFunc(wait/2, first.ReleaseBody)
		if !tr.Admit(remoteConn{}).ReserveBody(p, 1) {
			t.Error("refused, although the space was freed during the wait")
		}
		if own, others := tr.bodies.refusedCustomers.Get(), tr.bodies.refused.Get(); own != 1 || others != 0 {
			t.Errorf("%d refusals count as a customer's and %d as overload, want 1 and 0", own, others)
		}
	})
}

func TestBurstOfBodiesTakesTurnsWithinItsShare(t *testing.T) {
	const share, wait = 25 << 20, 3 * time.Second
	for name, p := range map[string]Payer{"account": {Account: 1}, "inbox": {Account: 1, App: fanout.ID{1}, Unverified: true}} {
		for _, reserved := range []int64{1 << 20, share} { // a declared length, and a chunked body
			synctest.Test(t, func(t *testing.T) {
				tr := New(&Config{Connections: 100, BodyBytes: 4 * share, AccountBodyBytes: share, InboxBytes: share, BodyWait: wait}, metrics.NewSet())
				var requests sync.WaitGroup
				for range 50 {
					c := tr.Admit(remoteConn{})
					requests.Go(func() {
						if !c.ReserveBody(p, reserved) {
							t.Errorf("%s: a body that reserves %d bytes is refused", name, reserved)
							return
						}
						if held := tr.bodies.bytes(); held > share {
							t.Errorf("%s: %d bytes are held", name, held)
						}
						time.Sleep(time.Millisecond) // the body arrives
						_ = c.BeginRequest(false)
						if reserved == share {
							c.TrimBody(0)
						}
						time.Sleep(time.Second) // a slow sync
						c.ReleaseBody()
					})
				}
				requests.Wait()
				if held := tr.bodies.bytes(); held != 0 {
					t.Errorf("%s: %d bytes are held at the end", name, held)
				}
			})
		}
	}
}

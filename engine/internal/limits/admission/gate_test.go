package admission

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/test/randtest"
)

// The gate bounds concurrent sends and admits queued sends in order. A send gets ErrOverloaded if
// the queue is full, it waits too long, or it is canceled.
func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g Gate
		g.init(2)
		ctx := context.Background()
		enter := func(ctx context.Context) (Permit, error) {
			slot, err := g.Enter(ctx, 1, 1)
			if (slot.share == nil) == (err == nil) {
				t.Errorf("a permit: %t, and %v", slot.share != nil, err)
			}
			return slot, err
		}
		inside := make(chan Permit, g.maxWaiting+3)
		for range 2 {
			first, err := enter(ctx)
			if err != nil {
				t.Fatal(err)
			}
			inside <- first
		}
		var mu sync.Mutex
		var order []int
		var waiting sync.WaitGroup
		for n := range g.maxWaiting {
			waiting.Go(func() {
				permit, err := enter(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				defer mu.Unlock()
				order = append(order, n)
				inside <- permit
			})
			synctest.Wait()
		}
		if _, err := enter(ctx); !errors.Is(err, core.ErrOverloaded) {
			t.Errorf("with %d waiting: %v", g.maxWaiting, err)
		}
		for range g.maxWaiting {
			g.Leave(<-inside)
			synctest.Wait()
		}
		waiting.Wait()
		for i, n := range order {
			if i != n {
				t.Fatalf("admitted in the order %v", order)
			}
		}
		began := time.Now()
		if _, err := enter(ctx); !errors.Is(err, core.ErrOverloaded) || time.Since(began) != gateWait {
			t.Errorf("while the gate stays full: %v after %s", err, time.Since(began))
		}
		gone, cancel := context.WithCancel(ctx)
		cancel()
		if _, err := enter(gone); !errors.Is(err, core.ErrOverloaded) {
			t.Errorf("with a canceled context: %v", err)
		}
		if n := g.Queued(); n != 0 {
			t.Errorf("%d still wait", n)
		}
		g.Leave(<-inside)
		last, err := enter(ctx)
		if err != nil {
			t.Errorf("after one has left: %v", err)
		}
		g.Leave(last)
		g.Leave(<-inside)
		checkGate(t, &g)
		g.Tidy()
		g.Tidy()
		if len(g.shares) > 0 || g.free != g.units+g.reserve {
			t.Errorf("an empty gate has %d shares, %d units", len(g.shares), g.free)
		}
	})
}

// A crowd drives concurrent sends through a gate and records the outcomes.
type crowd struct {
	t        *testing.T
	g        *Gate
	all      sync.WaitGroup
	mu       sync.Mutex
	in       map[account.ID][]Permit
	outcomes []string // "A1": account A's first send was admitted; "-A1": it was refused
}

func newCrowd(t *testing.T, sendsAtOnce int) *crowd {
	c := &crowd{t: t, g: new(Gate), in: map[account.ID][]Permit{}}
	c.g.init(sendsAtOnce)
	c.g.maxWaiting = 4 * sendsAtOnce // short, so that the tests fill it
	return c
}

// arrive starts a send, and returns once it is admitted, refused or queued.
func (c *crowd) arrive(a account.ID, number, units int) {
	c.all.Go(func() {
		permit, err := c.g.Enter(context.Background(), a, units)
		c.mu.Lock()
		defer c.mu.Unlock()
		name := fmt.Sprintf("%c%d", 'A'+rune(a)-1, number)
		if err != nil {
			c.outcomes = append(c.outcomes, "-"+name)
			return
		}
		c.outcomes = append(c.outcomes, name)
		c.in[a] = append(c.in[a], permit)
	})
	synctest.Wait()
	checkGate(c.t, c.g)
}

// leave releases the account's oldest permit.
func (c *crowd) leave(a account.ID) {
	c.mu.Lock()
	permit := c.in[a][0]
	c.in[a] = c.in[a][1:]
	c.mu.Unlock()
	c.g.Leave(permit)
	synctest.Wait()
	checkGate(c.t, c.g)
}

// since returns the outcomes since the last call.
func (c *crowd) since() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	outcomes := c.outcomes
	c.outcomes = nil
	return outcomes
}

func (c *crowd) want(what string, names ...string) {
	c.t.Helper()
	if got := c.since(); !slices.Equal(got, names) {
		c.t.Errorf("%s: %v, want %v", what, got, names)
	}
}

// empty releases all permits.
func (c *crowd) empty() {
	for inside := true; inside; {
		inside = false
		for a := range c.in {
			for len(c.in[a]) > 0 {
				inside = true
				c.leave(a)
			}
		}
	}
	c.all.Wait()
	c.g.Tidy()
	c.g.Tidy()
	if c.g.free != c.g.units+c.g.reserve || len(c.g.shares) > 0 {
		c.t.Errorf("an empty gate has %d shares, %d units", len(c.g.shares), c.g.free)
	}
}

// Despite a heavy sender, other accounts enter immediately, and take turns when they must wait.
func TestAccountsShareTheGate(t *testing.T) {
	const a, b, c = 1, 2, 3
	synctest.Test(t, func(t *testing.T) {
		cr := newCrowd(t, 8) // plus a reserve of 2
		defer cr.empty()
		for n := range 14 {
			cr.arrive(a, n+1, 1)
		}
		cr.want("alone", "A1", "A2", "A3", "A4", "A5", "A6", "A7", "A8")
		cr.arrive(b, 1, 1)
		cr.arrive(c, 1, 1)
		cr.want("beside a crowd", "B1", "C1")
		cr.arrive(b, 2, 1)
		cr.arrive(b, 3, 1)
		cr.arrive(c, 2, 1)
		cr.want("nothing is free", []string{}...)
		// A exceeds its share, so the first freed units go to the lighter accounts.
		for range 3 {
			cr.leave(a)
		}
		cr.want("lighter accounts come first", "B2", "C2")
		cr.leave(a)
		cr.want("and is not passed", []string{}...)
	})
	synctest.Test(t, func(t *testing.T) {
		cr := newCrowd(t, 8)
		defer cr.empty()
		for n := range 12 {
			for _, account := range []account.ID{a, b} {
				cr.arrive(account, n+1, 1)
			}
		}
		if len(cr.in[a]) != 4 || len(cr.in[b]) != 4 {
			t.Errorf("two heavy senders hold %d and %d units, want 4 each", len(cr.in[a]), len(cr.in[b]))
		}
		cr.since()
		cr.arrive(c, 1, 1)
		cr.want("a third", "C1")
		for range 3 {
			cr.leave(a)
			cr.leave(b)
		}
		if len(cr.in[a]) > 4 || len(cr.in[b]) > 4 {
			t.Errorf("later %d and %d are inside", len(cr.in[a]), len(cr.in[b]))
		}
	})
}

// A heavy sender is limited to a share while another account is active, even between that account's
// sends. It regains the whole gate soon afterwards.
func TestGateLimitsAccountWhileOthersSend(t *testing.T) {
	const a, b = 1, 2
	synctest.Test(t, func(t *testing.T) {
		cr := newCrowd(t, 8)
		defer cr.empty()
		cr.arrive(b, 1, 1)
		cr.leave(b)
		for n := range 12 {
			cr.arrive(a, n+1, 1)
		}
		inside := func(want int) {
			t.Helper()
			if got := len(cr.in[a]); got != want {
				t.Errorf("%d are inside, want %d", got, want)
			}
		}
		inside(4)
		for account := account.ID(b); account < 8; account++ { // six more
			cr.arrive(account, 2, 1)
			cr.leave(account)
		}
		cr.leave(a)
		cr.leave(a)
		cr.leave(a)
		cr.leave(a)
		inside(2) // a quarter, where an equal part is less
		tidy := func() {
			cr.g.Tidy()
			synctest.Wait()
			checkGate(t, cr.g)
		}
		tidy()
		inside(2)
		tidy()
		inside(8)
	})
}

// When the queue is full, the newest send of the account with the longest queue is refused.
func TestFullGateRefusesLongestQueue(t *testing.T) {
	const a, b, c = 1, 2, 3
	synctest.Test(t, func(t *testing.T) {
		cr := newCrowd(t, 1) // plus a reserve of 1; 4 may wait
		cr.arrive(c, 1, 1)
		cr.arrive(c, 2, 1)
		for n := range 3 {
			cr.arrive(a, n+1, 1)
		}
		cr.want("the gate is taken", "C1", "A1")
		cr.arrive(a, 4, 1) // waits with C2, A2 and A3
		if cr.g.Refusal(a) == nil || cr.g.Refusal(b) != nil || cr.g.Refusal(c) != nil {
			t.Error("only the account with the longest queue must be refused before decoding")
		}
		cr.arrive(b, 1, 1)
		cr.want("another account's first", "-A4")
		cr.arrive(a, 5, 1)
		cr.want("another one of the crowd", "-A5")
		cr.arrive(b, 2, 1)
		cr.want("a send that would tie with the longest queue", "-B2")
		cr.empty()
		got := cr.since()
		slices.Sort(got)
		if want := []string{"A2", "A3", "B1", "C2"}; !slices.Equal(got, want) {
			t.Errorf("admitted from the queue: %v, want %v", got, want)
		}
	})
}

// A large send is admitted and does not block other accounts.
func TestHeavySendsAtTheGate(t *testing.T) {
	const a, b, c = 1, 2, 3
	synctest.Test(t, func(t *testing.T) {
		cr := newCrowd(t, 8) // plus a reserve of 2
		defer cr.empty()
		cr.arrive(a, 1, 6)
		cr.arrive(a, 2, 6)
		cr.arrive(a, 3, 1)
		cr.want("a second does not fit, and is not passed", "A1")
		for n := range 3 {
			cr.arrive(b, n+1, 1)
		}
		cr.want("small sends of another account", "B1", "B2", "B3")
		cr.leave(a)
		cr.want("its account has nothing inside", "A2")
		cr.leave(a)
		cr.want("and the next", "A3")
		cr.arrive(c, 1, 100) // more than there is
		cr.want("a send larger than the gate", "C1")
	})
}

// Under random operations, no send waits if it fits, units are conserved, and each account's sends
// are admitted in order.
func TestGateKeepsInvariantsUnderRandomLoad(t *testing.T) {
	seed := randtest.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 0))
		cr := newCrowd(t, 6)
		busy := map[account.ID]int{}
		cr.g.throttle.inMemory = func(a account.ID) int { return busy[a] }
		came, last := map[account.ID]int{}, map[byte]int{}
		entered, refused := 0, 0
		check := func() { // sends admitted together may report in any order
			first := maps.Clone(last)
			for _, name := range cr.since() {
				if name[0] == '-' {
					refused++
					continue
				}
				entered++
				var number int
				fmt.Sscan(name[1:], &number)
				if number <= first[name[0]] {
					t.Errorf("%s was admitted after %d", name, first[name[0]])
				}
				last[name[0]] = max(last[name[0]], number)
			}
		}
		for range 2000 {
			a := account.ID(1 + random.IntN(5))
			switch k := random.IntN(10); {
			case k < 5:
				came[a]++
				cr.arrive(a, came[a], 1+random.IntN(2)*random.IntN(8))
			case k < 9:
				if len(cr.in[a]) > 0 {
					cr.leave(a)
				}
			case random.IntN(2) == 0:
				cr.g.Tidy()
				synctest.Wait()
				checkGate(t, cr.g)
			default:
				busy[a] = random.IntN(20)
				limit := random.IntN(2) * random.IntN(20)
				cr.g.throttle.limit.Store(int64(limit))
				cr.g.pauseAbove(limit)
				synctest.Wait()
				checkGate(t, cr.g)
			}
			if check(); t.Failed() {
				break
			}
		}
		cr.g.throttle.limit.Store(0)
		cr.g.pauseAbove(0)
		synctest.Wait()
		cr.empty()
		check()
		if entered == 0 || refused == 0 {
			t.Errorf("%d admitted and %d refused, want some of each", entered, refused)
		}
	})
}

// A send that is admitted while it is canceled must use its permit, or the unit would leak.
func TestGateAdmissionWinsOverCancellation(t *testing.T) {
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	for range 50 { // select picks either case
		var g Gate
		g.init(1)
		first, err := g.Enter(context.Background(), 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		g.mu.Lock()
		w, err := g.queue(g.shareOf(1), 1)
		g.mu.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		g.Leave(first)
		second, err := g.wait(gone, w, gateWait)
		if err != nil {
			t.Fatalf("an admitted send was refused: %v", err)
		}
		g.Leave(second)
		checkGate(t, &g)
	}
}

// checkGate checks the invariants of a gate with no call in progress.
func checkGate(t *testing.T, g *Gate) {
	t.Helper()
	g.mu.Lock()
	defer g.mu.Unlock()
	inside, waiting := 0, 0
	for a, s := range g.shares {
		length := 0
		for w := s.first; w != nil; w = w.next {
			length++
		}
		inside += s.inside
		waiting += length
		inRing := s.next != nil
		switch {
		case s.account != a || length != s.length:
			t.Errorf("share %+v of account %d", s, a)
		case inRing != (length > 0 && !s.held):
			t.Errorf("account %d: %d queued, paused %t, in the ring %t", a, length, s.held, inRing)
		case inRing && g.fits(s, s.first.units):
			t.Errorf("a send of account %d waits and could enter", a)
		}
	}
	if waiting != g.waiting || g.waiting > g.maxWaiting {
		t.Errorf("%d wait, counted %d, at most %d", waiting, g.waiting, g.maxWaiting)
	}
	if inside+g.free != g.units+g.reserve {
		t.Errorf("%d units are taken, %d free, of %d", inside, g.free, g.units+g.reserve)
	}
}

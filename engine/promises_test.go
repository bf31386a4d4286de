package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/internal/operations/jobs"
	"github.com/harepost/harepost/test/randtest"
)

// promises holds a check for each acknowledged operation, to run after the next start. A client
// cuts the power immediately after an acknowledgement, before the engine can do more work.
type promises struct {
	mu   sync.Mutex
	kept map[string]func(*Engine) error

	fs    *vfs.MemFS
	cfg   vfs.CrashCloneCfg
	left  int // promises until the cut
	done  chan struct{}
	clone *vfs.MemFS
	then  map[string]func(*Engine) error // copy of kept at the cut
}

// cutAfter schedules a power cut after n more promises.
func (p *promises) cutAfter(n int, fs *vfs.MemFS, cfg vfs.CrashCloneCfg) (done <-chan struct{}) {
	p.fs, p.cfg, p.left, p.done = fs, cfg, n, make(chan struct{})
	return p.done
}

// promise registers the check for an operation that was just acknowledged.
func (p *promises) promise(what string, holds func(*Engine) error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.kept[what] = holds
	if p.left--; p.left == 0 {
		// A concurrent takeBack waits for the lock, so its operation has not started yet.
		p.clone, p.then = p.fs.CrashClone(p.cfg), maps.Clone(p.kept)
		close(p.done)
	}
}

// takeBack removes a promise before an operation that undoes it. After a power cut, either outcome
// is then valid.
func (p *promises) takeBack(what string) {
	p.mu.Lock()
	delete(p.kept, what)
	p.mu.Unlock()
}

// within polls until holds returns true. Unlike awaitCondition, it may run on any goroutine.
func within(what string, holds func() (bool, error)) error {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	timeout := time.After(patience)
	for {
		if ok, err := holds(); ok || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-timeout:
			return fmt.Errorf("timed out waiting for %s", what)
		}
	}
}

// A promisedClient performs operations one at a time on its own account.
type promisedClient struct {
	*promises
	n       int
	account AccountID
	target  Target // responds with 404
	serial  int
}

func (c *promisedClient) name(kind string) string {
	c.serial++
	return fmt.Sprintf("client %d %s %d", c.n, kind, c.serial)
}

func (c *promisedClient) send(e *Engine, body, label string, change func(*Send)) (DeliveryID, error) {
	s := sendTo(c.target, body)
	s.Labels = []string{label}
	change(s)
	r, err := e.Send(context.Background(), c.account, s)
	return r.ID, err
}

func inAnHour(s *Send) { s.NotBefore = time.Now().Add(time.Hour) }

// endsAs waits until a delivery has the wanted status and at least that many attempts.
func (c *promisedClient) endsAs(e *Engine, id DeliveryID, want Status, attempts int) error {
	return within(fmt.Sprintf("%s to be %s after %d attempts", id, want, attempts), func() (bool, error) {
		d, err := e.Delivery(context.Background(), c.account, id, ReadOptions{})
		return err == nil && d.Status == want && len(d.Attempts) >= attempts, err
	})
}

// batch promises that every accepted send of a batch is readable.
func (c *promisedClient) batch(e *Engine) error {
	name := c.name("batch")
	var sends []*Send
	for i := range 1 + c.serial%20 {
		s := sendTo(c.target, fmt.Sprint(name, " ", i))
		inAnHour(s)
		if i%3 == 0 {
			s.IdempotencyKey = fmt.Sprint(name, " ", i)
		}
		sends = append(sends, s)
	}
	results := make([]SendResult, len(sends))
	e.SendBatch(context.Background(), c.account, sends, results)
	for i, r := range results {
		if r.Err != nil {
			return r.Err
		}
		c.promise(fmt.Sprintf("%s: send %d of %d", name, i, len(sends)), func(e *Engine) error {
			d, err := e.Delivery(context.Background(), c.account, r.Receipt.ID, ReadOptions{Payload: true})
			if err == nil && string(d.Body) != fmt.Sprint(name, " ", i) {
				err = fmt.Errorf("its body is %q", d.Body)
			}
			return err
		})
	}
	return nil
}

// cancel promises that a canceled delivery stays canceled.
func (c *promisedClient) cancel(e *Engine) error {
	name := c.name("cancel")
	id, err := c.send(e, "x", "cancel", inAnHour)
	if err != nil {
		return err
	}
	if d, err := e.Cancel(context.Background(), c.account, id); err != nil || d.Status != StatusCanceled {
		return fmt.Errorf("cancel: %s, %w", d.Status, err)
	}
	c.promise(name, func(e *Engine) error { return c.endsAs(e, id, StatusCanceled, 0) })
	return nil
}

// replay promises that a replayed delivery is attempted again.
func (c *promisedClient) replay(e *Engine) error {
	name := c.name("replay")
	id, err := c.send(e, "x", "replay", func(*Send) {})
	if err == nil {
		err = c.endsAs(e, id, StatusRejected, 1)
	}
	if err == nil {
		err = within("the replay", func() (bool, error) {
			_, err := e.Replay(context.Background(), c.account, id)
			if errors.Is(err, ErrPending) { // the scheduler has not seen the attempt's record yet
				return false, nil
			}
			return true, err
		})
	}
	if err != nil {
		return err
	}
	c.promise(name, func(e *Engine) error { return c.endsAs(e, id, StatusRejected, 2) })
	return nil
}

// job promises that a started job processes all its deliveries.
func (c *promisedClient) job(e *Engine) error {
	name := c.name("job")
	var ids []DeliveryID
	for range jobs.MaxStepDeliveries + 3 { // two steps
		id, err := c.send(e, "x", name, inAnHour)
		if err != nil {
			return err
		}
		ids = append(ids, id)
	}
	j, err := e.Jobs().Start(context.Background(), c.account, JobCancel, Filter{Label: name}, 0)
	if err != nil {
		return err
	}
	c.promise(name+" finishes", func(e *Engine) error {
		err := within("its end", func() (bool, error) {
			now, err := e.Jobs().Get(c.account, j.ID)
			if err == nil && now.Status == JobDone && now.Done != int64(len(ids)) {
				err = fmt.Errorf("it ended with %d of %d done", now.Done, len(ids))
			}
			return now.Status == JobDone, err
		})
		for _, id := range ids {
			err = errors.Join(err, c.endsAs(e, id, StatusCanceled, 0))
		}
		return err
	})
	return nil
}

// purge promises that purged deliveries stay deleted and the job stays finished.
func (c *promisedClient) purge(e *Engine) error {
	name := c.name("purge")
	var ids []DeliveryID
	for i := range 20 {
		id, err := c.send(e, strings.Repeat("x", 1+i%2*2000), name, func(*Send) {})
		if err != nil {
			return err
		}
		ids = append(ids, id)
	}
	for _, id := range ids {
		if err := c.endsAs(e, id, StatusRejected, 1); err != nil {
			return err
		}
	}
	j, err := e.Jobs().Start(context.Background(), c.account, JobPurge, Filter{Label: name}, 0)
	if err != nil {
		return err
	}
	ended := func(e *Engine) (bool, error) {
		now, err := e.Jobs().Get(c.account, j.ID)
		return now.Status == JobDone && now.Done == int64(len(ids)), err
	}
	if err := within("the purge", func() (bool, error) { return ended(e) }); err != nil {
		return err
	}
	c.promise(name, func(e *Engine) error {
		if ok, err := ended(e); err != nil || !ok {
			return fmt.Errorf("the finished job is unfinished again: %w", err)
		}
		for _, id := range ids {
			if _, err := e.Delivery(context.Background(), c.account, id, ReadOptions{}); !errors.Is(err, ErrNotFound) {
				return fmt.Errorf("%s is back: %w", id, err)
			}
		}
		return nil
	})
	return nil
}

// keys promises that a created key authenticates and a revoked key does not.
func (c *promisedClient) keys(e *Engine) error {
	name := c.name("key")
	k, text, err := e.Accounts().CreateKey(context.Background(), c.account, KeyOptions{})
	if err != nil {
		return err
	}
	authenticates := func(want error) func(*Engine) error {
		return func(e *Engine) error {
			if _, err := e.Authenticate([]byte(text)); !errors.Is(err, want) {
				return fmt.Errorf("it authenticates with %v, want %v", err, want)
			}
			return nil
		}
	}
	c.promise(name, authenticates(nil))
	if c.serial%2 == 0 {
		return nil // this one stays
	}
	c.takeBack(name)
	if err := e.Accounts().RevokeKey(context.Background(), c.account, k.ID); err != nil {
		return err
	}
	c.promise(name+" revoked", authenticates(ErrUnauthorized))
	return nil
}

// domains promises that an added domain exists and a deleted domain does not.
func (c *promisedClient) domains(e *Engine) error {
	name := c.name("domain")
	domain := fmt.Sprintf("d%d.example", c.serial)
	if _, _, err := e.Accounts().AddDomain(context.Background(), c.account, domain); err != nil {
		return err
	}
	is := func(want error) func(*Engine) error {
		return func(e *Engine) error {
			if _, err := e.Accounts().Domain(c.account, domain); !errors.Is(err, want) {
				return fmt.Errorf("%s: %v, want %v", domain, err, want)
			}
			return nil
		}
	}
	c.promise(name, is(nil))
	if c.serial%2 == 0 {
		return nil
	}
	c.takeBack(name)
	if err := e.Accounts().DeleteDomain(context.Background(), c.account, domain); err != nil {
		return err
	}
	c.promise(name+" deleted", is(ErrNotFound))
	return nil
}

// rotation promises that the last rotation's secret is the only one.
func (c *promisedClient) rotation(e *Engine) error {
	name := fmt.Sprint("client ", c.n, " secret")
	c.takeBack(name)
	r, err := e.Accounts().RotateSigningSecret(context.Background(), c.account, 0)
	if err != nil {
		return err
	}
	c.promise(name, func(e *Engine) error {
		s, err := e.Accounts().SigningSecret(c.account)
		owner, _ := e.Accounts().Get(c.account)
		if err == nil && (s != r.SigningSecret || len(owner.Secrets) != 1) {
			err = fmt.Errorf("the secret differs, or the account has %d secrets instead of 1", len(owner.Secrets))
		}
		return err
	})
	return nil
}

// work performs random operations until stop is closed.
func (c *promisedClient) work(e *Engine, rng *rand.Rand, stop <-chan struct{}) error {
	all := []func(*Engine) error{c.batch, c.cancel, c.replay, c.job, c.purge, c.keys, c.domains, c.rotation}
	for {
		if err := all[rng.IntN(len(all))](e); err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		default:
		}
	}
}

// A power cut undoes no acknowledged operation, however much unsynced data survives. This covers
// batches, replays, cancellations, jobs, purges, keys, domains and signing secrets.
func TestPowerCutKeepsEveryPromise(t *testing.T) {
	t.Parallel()
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 11))
	target := receiver(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(404) })
	p := &promises{kept: make(map[string]func(*Engine) error)}
	o := testOptions(t, nil)
	o.Failed = nil // failures after the power cut do not matter
	o.KeysPerAccount, o.DomainsPerAccount = 1<<20, 1<<20
	fs := vfs.NewCrashableMem()
	var clients []*promisedClient
	cuts, given := randtest.Runs(t, 6), 0
	for cut := 0; ; cut++ {
		o.FS = fs
		o.State.InMemoryDeliveries = 1 + rng.IntN(100)
		e, err := Open("data", o)
		if err != nil {
			t.Fatalf("start after cut %d: %v", cut, err)
		}
		for what, holds := range p.kept {
			if err := holds(e); err != nil {
				t.Errorf("after cut %d: an acknowledged change was lost: %s: %v", cut, what, err)
			}
		}
		given += len(p.kept)
		if cut == cuts || t.Failed() {
			verifyState(t, e)
			closeEngine(t, e)
			break
		}
		if len(p.kept) > 1000 { // bounds the checks in long runs
			clear(p.kept)
		}
		for n := len(clients); n < 4; n++ {
			clients = append(clients, &promisedClient{promises: p, n: n, account: newAccount(t, e), target: target})
		}
		stop, ended := make(chan struct{}), make(chan error, len(clients))
		// The cut is made on a client's goroutine, so it has a source of its own.
		cfg := vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rand.New(rand.NewPCG(rng.Uint64(), 1))}
		isCut := p.cutAfter(1+rng.IntN(50), fs, cfg)
		var working sync.WaitGroup
		for _, c := range clients {
			seed := rand.NewPCG(rng.Uint64(), 0)
			working.Go(func() { ended <- c.work(e, rand.New(seed), stop) })
		}
		select {
		case <-isCut:
		case err := <-ended:
			t.Fatalf("before cut %d a client gave up: %v", cut, err)
		}
		close(stop)
		working.Wait()
		for range clients {
			if err := <-ended; err != nil {
				t.Errorf("at cut %d a client gave up: %v", cut, err)
			}
		}
		closeEngine(t, e)
		fs, p.kept = p.clone, p.then
	}
	t.Logf("%d power cuts, %d promises checked", cuts, given)
}

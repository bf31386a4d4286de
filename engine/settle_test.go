package engine

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// A stalledImport sends batches to an engine that makes no attempts, as if its receiver were very slow.
type stalledImport struct {
	t    *testing.T
	e    *Engine
	a    AccountID
	send *Send
}

func withStalledImport(t *testing.T, test func(*testing.T, stalledImport)) {
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	simulate(t, func(t *testing.T) {
		o := testOptions(t, vfs.NewMem())
		o.State.MemTableBytes = 32 << 20
		e := openEngine(t, o)
		must.NoError(t, e.Quiesce(t.Context()))
		test(t, stalledImport{t, e, newAccount(t, e), sendTo(target, "x")})
	})
}

// batch accepts n sends, and returns the last.
func (i stalledImport) batch(n int) DeliveryID {
	results := make([]SendResult, n)
	i.e.SendBatch(i.t.Context(), i.a, slices.Repeat([]*Send{i.send}, n), results)
	must.NoError(i.t, results[n-1].Err)
	return results[n-1].Receipt.ID
}

func TestCancellationAfterAMinuteOfBatchesWritesOnlyTheLastSeconds(t *testing.T) {
	withStalledImport(t, func(t *testing.T, i stalledImport) {
		const perSecond = 500
		var last DeliveryID
		for range 60 {
			synctest.Sleep(time.Second)
			last = i.batch(perSecond)
		}
		before := i.e.state().InMemory()
		_, err := i.e.Cancel(t.Context(), i.a, last)
		must.NoError(t, err)
		if written := before - i.e.state().InMemory(); written == 0 || written > (backlogSeconds+1)*perSecond+2048 {
			t.Errorf("the cancellation wrote %d deliveries", written)
		}
		must.Equal(t, "pending deliveries", i.e.state().Pending(), 60*perSecond-1)
	})
}

func TestOnlyALargeBacklogLeavesTheMemoryOfAnIdleServer(t *testing.T) {
	withStalledImport(t, func(t *testing.T, i stalledImport) {
		i.batch(100)
		synctest.Sleep(20 * time.Second)
		i.batch(3000)
		synctest.Sleep(9 * time.Second)
		must.Equal(t, "a few old and many recent deliveries in memory", i.e.state().InMemory(), 3100)
		synctest.Sleep(3 * time.Second)
		must.Equal(t, "deliveries of a backlog in memory", i.e.state().InMemory(), 0)
		list, _, err := i.e.Destinations().List(i.a, DestinationQuery{Limit: 1})
		must.NoError(t, err)
		must.Equal(t, "pending at the destination", list[0].Pending, 3100)
	})
}

func TestBurstLeavesTheMemorySoonerWithItsLastPart(t *testing.T) {
	withStalledImport(t, func(t *testing.T, i stalledImport) {
		for range 3 {
			i.batch(burstDeliveries * 2 / 5)
			synctest.Sleep(time.Second)
		}
		synctest.Sleep((burstSeconds + 1) * time.Second)
		must.Equal(t, "deliveries in memory", i.e.state().InMemory(), 0)
	})
}

func TestBacklogStaysInMemoryOnAFullDisk(t *testing.T) {
	withStalledImport(t, func(t *testing.T, i stalledImport) {
		i.batch(3000)
		c := &i.e.commits
		must.NoError(t, c.between(func() error {
			i.e.space.MarkShort() // until the next check of the disk
			c.backlog.through = i.e.state().Applied()
			c.stepBacklog()
			return nil
		}))
		must.Equal(t, "deliveries in memory on a full disk", i.e.state().InMemory(), 3000)
		synctest.Sleep(12 * time.Second)
		must.Equal(t, "deliveries in memory once it has space", i.e.state().InMemory(), 0)
	})
}

// A backup and a snapshot begin with Settle.
func TestSettleLetsOtherWorkRunAfterEachSmallBatch(t *testing.T) {
	withStalledImport(t, func(t *testing.T, i stalledImport) {
		i.batch(3000)
		c, resume, settled := &i.e.commits, make(chan struct{}), make(chan error, 1)
		c.tasks <- applierCall{func() error { <-resume; return nil }, make(chan error, 1)}
		go func() {
			_, err := machine{i.e}.Settle()
			settled <- err
		}()
		synctest.Sleep(time.Millisecond) // Settle is next
		written := 0
		c.tasks <- applierCall{func() error { written = 3000 - i.e.state().InMemory(); return nil }, make(chan error, 1)}
		close(resume)
		must.NoError(t, <-settled)
		must.Equal(t, "deliveries in memory", i.e.state().InMemory(), 0)

		must.NoError(t, i.e.Close())
		if written == 0 || written > 256 {
			t.Errorf("the next task ran after %d deliveries were written", written)
		}
		if _, err := (machine{i.e}).Settle(); !errors.Is(err, ErrClosed) {
			t.Errorf("Settle after Close: %v", err)
		}
	})
}

func TestPausedPathKeepsItsCountWhenItsBacklogMovesToDisk(t *testing.T) {
	withCompany(t, func(c *company) {
		ref := DestinationRef{Scheme: "http", Host: "127.0.0.1", Port: 9, Path: "/a"}
		_, err := c.e.Destinations().Change(c.t.Context(), c.a, ref, DestinationChange{Paused: new(true)})
		c.check(err)
		c.perform(together(burst(3000, works, c.toPath("/a")), steady(1, works)), c.submit, 30)
		paused, _, err := c.e.Destinations().List(c.a, DestinationQuery{State: PausedDestination, Limit: 10})
		c.check(err)
		hosts, _, err := c.e.Destinations().List(c.a, DestinationQuery{Limit: 10, URLs: true})
		c.check(err)
		named, err := c.e.Destinations().Matching(c.a, ref)
		c.check(err)
		must.Equal(c.t, "pending", []int64{paused[0].Pending, hosts[0].URLs.List[0].Pending, named[0].Pending}, []int64{3000, 3000, 3000})
		resumed, err := c.e.Destinations().Change(c.t.Context(), c.a, ref, DestinationChange{Paused: new(false), Rate: new(0.01)})
		c.check(err)
		if resumed[0].Pending < 3000-1 {
			c.t.Errorf("%d are pending when the path is resumed", resumed[0].Pending)
		}
	})
}

func TestOtherRouteDoesNotWaitBehindABacklogToPathsWithIDs(t *testing.T) {
	withCompany(t, func(c *company) {
		c.limit(DestinationChange{Rate: new(5.0)})
		for n := range 150 {
			c.submit(works, c.toPath(fmt.Sprint("/v1/orders/", n)))
		}
		f := func(path string, delay time.Duration, arrives bool) {
			s := c.newSend(works)
			s.Target, s.NotBefore = targetOf(c.t, clinicHost+path), time.Now().Add(delay)
			sent, err := c.e.Send(c.t.Context(), c.a, s)
			c.check(err)
			synctest.Sleep(delay + time.Second)
			d, err := c.e.Delivery(c.t.Context(), c.a, sent.ID, ReadOptions{})
			c.check(err)
			must.Equal(c.t, "arrival at "+path, d.Status == StatusDelivered, arrives)
		}
		f("/v1/reset?user=7", 0, true)
		f("/v1/users/7/reset", 0, true)
		f("/v1/orders/150", 0, false)
		f("/v1/users/8/remind", 2*time.Second, true)
		f("/remind", 12*time.Second, true)
	})
}

func TestURLsKeepTheirCountsAndOrderWhenABacklogMovesToDisk(t *testing.T) {
	withCompany(t, func(c *company) {
		ref := DestinationRef{Scheme: "http", Host: "127.0.0.1", Port: 9, URLs: true}
		_, err := c.e.Destinations().Change(c.t.Context(), c.a, ref, DestinationChange{Paused: new(true)})
		c.check(err)
		large := c.toPath("/large")
		c.perform(together(burst(3000, works, large), burst(250, works, c.toPath("/small")), startingAt(28, burst(50, works, large))), c.submit, 30)
		hosts, err := c.e.Destinations().Matching(c.a, ref)
		c.check(err)
		ref.Path = "/large"
		named, err := c.e.Destinations().Matching(c.a, ref)
		c.check(err)
		urls := hosts[0].URLs.List
		must.Equal(c.t, "pending", []int64{urls[0].Pending, urls[1].Pending, named[0].Pending}, []int64{3050, 250, 3050})
	})
}

func TestNoticeCountsEachPausedPathUpToItsBound(t *testing.T) {
	harnesstest.Long(t)
	withStalledImport(t, func(t *testing.T, i stalledImport) {
		importTo := func(path string, n int) {
			ref := refToURL(t, clinicHost+path)
			_, err := i.e.Destinations().Change(t.Context(), i.a, ref, DestinationChange{Paused: new(true)})
			must.NoError(t, err)
			i.send.Target = targetOf(t, clinicHost+path)
			for range n / 1000 {
				i.batch(1000)
			}
			synctest.Sleep(20 * time.Second)
		}
		wantNotices := func(want ...string) {
			t.Helper()
			list, _ := describeConditions(i.e, i.a)
			var got []string
			for _, c := range list {
				got = append(got, strings.TrimPrefix(c.Cause, clinicHost))
			}
			must.Equal(t, "the notices", slices.Sorted(slices.Values(got)), want)
		}
		importTo("/a", 66_000)
		importTo("/b", 3000)
		wantNotices("/a is paused; 66,000 deliveries wait.", "/b is paused; 3,000 deliveries wait.")
		i.batch(1)
		wantNotices("/a is paused; 66,000 deliveries wait.", "/b is paused; 3,000 deliveries wait.") // the count is reused
		synctest.Sleep(3 * time.Second)
		wantNotices("/a is paused; 66,000 deliveries wait.", "/b is paused; 3,001 deliveries wait.")

		importTo("/a", 200_000)
		wantNotices("/a is paused; at least 259,143 deliveries wait.", "/b is paused; at least 3,001 deliveries wait.")
		_, err := i.e.Destinations().Change(t.Context(), i.a, refToURL(t, clinicHost+"/b"), DestinationChange{Paused: new(false)})
		must.NoError(t, err)
		wantNotices("/a is paused; at least 259,143 deliveries wait.") // only the count may be old
	})
}

func TestPathsWithIDsAreCountedWholeAfterARestart(t *testing.T) {
	withCompany(t, func(c *company) {
		c.limit(DestinationChange{Paused: new(true)})
		for n := range MaxURLs + 50 {
			c.submit(works, c.toPath(fmt.Sprint("/orders/", n)))
		}
		_, err := c.e.commits.settle()
		c.check(err)
		c.restart()
		ref := DestinationRef{Host: "127.0.0.1", URLs: true}
		hosts, err := c.e.Destinations().Matching(c.a, ref)
		c.check(err)
		urls := hosts[0].URLs
		must.Equal(c.t, "the other URLs", fmt.Sprint(urls.List[0].Name, urls.List[0].Pending, len(urls.List), urls.More), clinicHost+"/* 50 100 1")
		ref.Path = fmt.Sprint("/orders/", MaxURLs+49)
		last, err := c.e.Destinations().Matching(c.a, ref)
		c.check(err)
		must.Equal(c.t, "the last URL", fmt.Sprint(last[0].Pending, " ", last[0].WaitingFor), "1 paused")
	})
}

// A member's queue shows the cookies of the attempts. The follower has none, and must store the same.
func TestAttemptHandsItsStoredBodyToTheApplier(t *testing.T) {
	t.Parallel()
	const sends = 20
	target, log, keys := receiver(t, func(http.ResponseWriter, *http.Request) {}), newSharedLog(1), newKeyring(t, newKeyLine(t, "k1"))
	leader, follower := log.member(), log.member()
	var engines []*Engine
	for _, m := range []*member{leader, follower} {
		o := testOptions(t, vfs.NewMem())
		o.Replica, o.Keyring = m, keys
		engines = append(engines, openEngine(t, o))
	}
	leader.lead(t)
	e := engines[0]
	a := newAccount(t, e)
	must.NoError(t, e.Quiesce(t.Context()))
	bodies := map[DeliveryID]string{}
	for range sends {
		body := ""
		for len(body) < 4000 {
			body += rand.Text()
		}
		r, err := e.Send(t.Context(), a, sendTo(target, body))
		must.NoError(t, err)
		bodies[r.ID] = body
	}
	_, err := leader.machine.Settle()
	must.NoError(t, err)

	leader.setHold(true)
	e.Resume()
	awaitCondition(t, "each record has its body", func() bool {
		log.mu.Lock()
		defer log.mu.Unlock()
		brought := 0
		for _, p := range leader.queue {
			if attempt, ok := p.Cookie.(interface{ StoredBody() []byte }); ok && len(attempt.StoredBody()) > 0 {
				brought++
			}
		}
		return brought == sends
	})
	leader.setHold(false)
	for id, body := range bodies {
		for _, node := range engines {
			awaitCondition(t, "the delivered body is stored", func() bool {
				d, err := node.Delivery(t.Context(), a, id, ReadOptions{Payload: true})
				return err == nil && d.Status == StatusDelivered && string(d.Body) == body
			})
		}
	}
}

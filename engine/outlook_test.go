package engine

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/must"
)

// localCondition returns a condition of the engine's node as the operator sees it, or "".
func localCondition(e *Engine, k *condition.Kind) string {
	list := e.Conditions().Local()
	for _, c := range list.Of(k) {
		v := c.Show(&condition.Scope{Operator: true}, "")
		return string(v.Severity) + ": " + v.Cause + " " + v.NextStep.Text
	}
	return ""
}

func mustMatch(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(pattern).MatchString(text) {
		t.Errorf("%q does not match %q", text, pattern)
	}
}

// sendEachSecond sends 32 KiB that do not compress.
func (s *callbackShop) sendEachSecond(path string, seconds int) {
	for i := range seconds {
		if _, err := s.e.Send(s.t.Context(), s.a, sendTo(s.at(1, path), noise(i, 32<<10))); !errors.Is(err, ErrStorageFull) {
			s.check(err)
		}
		synctest.Sleep(time.Second)
	}
}

func TestGrowingHistoryIsForeseenUntilItStops(t *testing.T) {
	onSmallDisk := func(o *Options) {
		d := &disk{FS: o.FS, total: 200 << 20}
		d.free.Store(60 << 20)
		o.FS = d
	}
	simulateCallbacks(t, onSmallDisk, func(t *testing.T, s *callbackShop) {
		s.sendEachSecond("/200", 60)
		must.Equal(t, "the condition after a minute", localCondition(s.e, condition.StorageFilling), "")
		s.sendEachSecond("/200", 180)
		mustMatch(t, localCondition(s.e, condition.StorageFilling), `^warning: The data grows by 2\.\d GiB a day, so the disk will be full on .* Finished deliveries and messages take [67]\.\d MiB`)
		usage, err := s.e.DiskUsage()
		s.check(err)
		if left := time.Until(usage.Forecast.FullAt); left < 18*time.Minute || left > 28*time.Minute || usage.Forecast.LevelBytes>>30 < 14 {
			t.Errorf("40 MiB at 32 KiB a second have the forecast %+v", usage.Forecast)
		}
		synctest.Sleep(2 * time.Minute)
		must.Equal(t, "the condition after the traffic has ended", localCondition(s.e, condition.StorageFilling), "")
	})
}

func TestServerAtItsLimitHasOnlyANoticeUnlessItRefuses(t *testing.T) {
	options := func(o *Options) { o.MaxDataBytes, o.LogBytes, o.IdempotencyWindow = 5<<20, 1<<20, 30*time.Second }
	simulateCallbacks(t, options, func(t *testing.T, s *callbackShop) {
		keptShop{callbackShop: s}.postOnce("/500", nil)
		s.sendEachSecond("/200", 200)
		var notices int
		for range 30 {
			s.sendEachSecond("/200", 1)
			must.Equal(t, "the warning", localCondition(s.e, condition.StorageLow), "")
			if text := localCondition(s.e, condition.StorageAtLimit); text != "" {
				notices++
				mustMatch(t, text, `^notice: The data is at --max-data-bytes 5.0 MiB, which holds about [12]\.\d min of history`)
			}
		}
		must.Equal(t, "seconds with the notice", notices, 30)

		var err error
		for i := 0; i < 100 && err == nil; i++ { // a burst
			_, err = s.e.Send(t.Context(), s.a, sendTo(s.at(1, "/200"), noise(i, 32<<10)))
		}
		must.Equal(t, "the burst is refused", errors.Is(err, ErrStorageFull), true)
		s.sendEachSecond("/200", 20)
		mustMatch(t, localCondition(s.e, condition.StorageLow), "sends were refused within the last minute")
		s.sendEachSecond("/200", 60)
		must.Equal(t, "the warning a minute after the burst", localCondition(s.e, condition.StorageLow), "")
	})
}

func TestFullDiskDoesNotHoldBackItsOwnEvent(t *testing.T) {
	t.Parallel()
	box := newMailbox(t)
	simulate(t, func(t *testing.T) {
		d := &disk{FS: vfs.NewMem(), total: 1 << 30}
		d.free.Store(1 << 29)
		w := watch(t, box, func(o *Options) { o.FS = d })
		synctest.Sleep(time.Second)
		d.free.Store(50 << 20)
		synctest.Sleep(25 * time.Second)
		c := w.arrives("condition.raised", 1)["condition"].(map[string]any)
		if advice := c["next_step"].(map[string]any)["text"].(string); c["kind"] != "storage_full" || !strings.HasPrefix(advice, "Other files take") {
			t.Errorf("the event is about %v", c)
		}

		accepted := 0
		send := func() error {
			return w.sendEvent(t.Context(), append(bytes.Repeat([]byte(" "), 100<<10), `{"type":"`+eventLag+`"}`...), "")
		}
		for accepted < 20 && send() == nil {
			accepted++
		}
		must.Equal(t, "events of 100 KiB that fit the bound", accepted, 6)
		d.free.Store(1 << 29)
		synctest.Sleep(2 * time.Second)
		d.free.Store(50 << 20)
		synctest.Sleep(2 * time.Second)
		must.NoError(t, send())
	})
}

func TestFollowerForeseesTheEndOfItsOwnDisk(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c, log := newIdleCompany(t), newSharedLog(1)
		first, d := log.member(), &disk{FS: vfs.NewMem(), total: 200 << 20}
		d.free.Store(60 << 20)
		c.opts = c.options(func(o *Options) { o.Replica = first })
		c.e = openEngine(t, c.opts)
		follower := openEngine(t, c.options(func(o *Options) { o.Replica, o.FS = log.member(), d }))
		first.lead(t)
		c.addApp()
		for i := range 240 {
			c.submit(noise(i, 32<<10))
			synctest.Sleep(time.Second)
		}
		mustMatch(t, localCondition(follower, condition.StorageFilling), `^warning: The data grows by 2\.\d GiB a day`)
		must.Equal(t, "the leader's condition", localCondition(c.e, condition.StorageFilling), "")
	})
}

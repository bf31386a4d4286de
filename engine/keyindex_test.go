package engine

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

const aDay = 24 * time.Hour

func keyed(key string, changes ...func(*Send)) func(*Send) {
	return func(s *Send) {
		s.IdempotencyKey = key
		for _, change := range changes {
			change(s)
		}
	}
}

func (s keptShop) nextYear(send *Send) { send.NotBefore = s.e.Now().Add(365 * aDay) }

func fromQStash(s *Send) { s.QStash.Enabled = true }

// bury accepts more reminders with other keys than one page of a scan examines.
func bury(t *testing.T, e *Engine, a AccountID, target Target) {
	sends := make([]*Send, 2100)
	for i := range sends {
		sends[i] = sendTo(target, "x")
		sends[i].IdempotencyKey, sends[i].NotBefore = fmt.Sprint("other-", i), e.Now().Add(365*aDay)
	}
	results := make([]SendResult, len(sends))
	e.SendBatch(t.Context(), a, sends, results)
	must.NoError(t, results[len(sends)-1].Err)
}

// wantByKey checks that one request lists exactly some sends, which are given oldest first.
func wantByKey(t *testing.T, e *Engine, a AccountID, key string, want ...DeliveryID) {
	t.Helper()
	for _, oldestFirst := range []bool{true, false} {
		page, err := e.Deliveries().ListWith(state.ListOptions{OldestFirst: oldestFirst}, a, &Filter{IdempotencyKey: key}, DeliveryID{}, 100)
		must.NoError(t, err)
		var got []DeliveryID
		for _, d := range page.Deliveries {
			got = append(got, d.ID)
		}
		if !oldestFirst {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) || !page.Next.IsZero() {
			t.Errorf("the key %s has %v and the cursor %v, want %v", key, got, page.Next, want)
		}
	}
}

// purge purges a delivery if it is a dead letter.
func (s keptShop) purge(id DeliveryID) {
	c := command.Control{Kind: job.Purge, Account: s.a, At: s.e.Now().UnixMilli(), IDs: []DeliveryID{id}}
	s.check(s.e.core.Propose(s.t.Context(), s.e.core.Term(), command.AppendControl(nil, &c)))
}

// indexSize returns the number of an account's periods, and of its own entries whose sends are gone.
func (s keptShop) indexSize() (periods, gone int) {
	list, err := s.e.state().KeyPeriods(s.a)
	s.check(err)
	own, _, err := s.e.state().GoneOwnKeys(s.a, command.OwnKey{}, 1e6)
	s.check(err)
	return len(list), len(own)
}

func TestSendIsFoundByItsKeyInOneRequest(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		first, second := s.postOnce("/200", keyed("order-7")), s.postOnce("/500", keyed("order-7"))
		reminder := s.postOnce("/200", keyed("Later", s.nextYear))
		bury(t, s.e, s.a, s.at(1, "/200"))
		s.keep()
		wantByKey(t, s.e, s.a, "order-7", first, second)
		wantByKey(t, s.e, s.a, "never")
		wantByKey(t, s.e, newAccount(t, s.e), "order-7")

		page, err := s.e.Deliveries().List(AllAccounts, Filter{IdempotencyKey: "order-7"}, DeliveryID{}, 1)
		s.check(err)
		must.Equal(t, "the first page", page.Deliveries[0].ID, second)
		page, err = s.e.Deliveries().List(AllAccounts, Filter{IdempotencyKey: "order-7"}, page.Next, 1)
		s.check(err)
		must.Equal(t, "the second page", fmt.Sprint(page.Deliveries[0].ID, page.Next.IsZero()), fmt.Sprint(first, true))
		page, err = s.e.Deliveries().List(s.a, Filter{IdempotencyKey: "order-7", Dead: true, Payload: "x"}, DeliveryID{}, 9)
		s.check(err)
		must.Equal(t, "the dead letters with the key", len(page.Deliveries), 1)

		found, err := s.e.Search().Find(t.Context(), search.Query{Account: uint64(s.a), Text: "ORDER-7", Limit: 10})
		s.check(err)
		must.Equal(t, "the hits of a search", len(found.Hits), 2)

		_, err = s.e.Jobs().Start(t.Context(), s.a, job.Cancel, Filter{IdempotencyKey: "Later"}, 0)
		s.check(err)
		synctest.Sleep(time.Second)
		must.Equal(t, "the reminder", s.statuses(reminder), "canceled")
	})
}

func TestKeysAreFoundForAsLongAsTheirSendsAreKept(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		dead, reminder := s.postOnce("/500", keyed("dead")), s.postOnce("/200", keyed("reminder", s.nextYear))
		var daily []DeliveryID
		for range 7 {
			daily = append(daily, s.postOnce("/200", keyed("daily")))
			s.age(aDay + time.Minute)
		}
		s.age(aDay / 2)
		wantByKey(t, s.e, s.a, "daily", daily[1:]...)

		s.age(8 * aDay)
		wantByKey(t, s.e, s.a, "daily")
		wantByKey(t, s.e, s.a, "dead", dead)
		wantByKey(t, s.e, s.a, "reminder", reminder)
		periods, _ := s.indexSize()
		must.Equal(t, "the periods that those two pin", periods, 0)

		succeeds(t)(s.e.Jobs().Cancel(t.Context(), s.a, reminder))
		s.age(9 * aDay)
		succeeds(t)(s.e.retention.DropGoneKeys(t.Context()))
		_, gone := s.indexSize()
		must.Equal(t, "the entries of sends that are gone", gone, 0)
		wantByKey(t, s.e, s.a, "dead", dead)
	})
}

func TestQStashIDThatIsUsedAgainFindsAllItsSends(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		var ids []DeliveryID
		for range 3 {
			ids = append(ids, s.postOnce("/200", keyed("digest", fromQStash)))
			must.Equal(t, "the repeat", s.postOnce("/200", keyed("digest", fromQStash)), ids[len(ids)-1])
			s.age(qstashWindow)
		}
		wantByKey(t, s.e, s.a, "digest", ids...)
	})
}

func TestPurgeAndDeletionOfAnAccountEraseTheirEntries(t *testing.T) {
	eachKeeping(t, nil, func(t *testing.T, s keptShop) {
		old := s.postOnce("/500", keyed("old"))
		s.age(9 * aDay)
		recent := s.postOnce("/500", keyed("recent"))
		for _, id := range []DeliveryID{old, recent} {
			s.purge(id)
		}
		periods, gone := s.indexSize()
		must.Equal(t, "the entries after a purge", periods+gone, 0)

		s.postOnce("/500", keyed("old"))
		s.age(9 * aDay)
		s.postOnce("/200", keyed("recent"))
		s.check(s.e.Accounts().Delete(t.Context(), s.a))
		s.age(0)
		periods, gone = s.indexSize()
		must.Equal(t, "the entries of a deleted account", periods+gone, 0)
	})
}

func TestIndexObeysTheLimitAndStillRecognizesAPendingSend(t *testing.T) {
	options := func(o *Options) { o.MaxDataBytes, o.LogBytes = 5<<20, 1<<20 }
	simulateCallbacks(t, options, func(t *testing.T, shop *callbackShop) {
		s := keptShop{shop, shop.restart}
		reminder, first := s.postOnce("/200", keyed("reminder", s.nextYear)), s.e.Now()
		var last DeliveryID
		for i := range 500 {
			last = s.postOnce("/200", keyed(fmt.Sprint(i), func(send *Send) { send.Body = []byte(noise(i, 32<<10)) }))
		}
		s.keep()
		periods, err := s.e.state().KeyPeriods(s.a)
		s.check(err)
		if oldest := time.Unix(int64(periods[0].Start), 0); len(periods) > 8 || oldest.Sub(first) < 4*time.Minute {
			t.Errorf("after 8 minutes with a history of 2, the periods since %d are %v", first.Unix(), periods)
		}
		wantByKey(t, s.e, s.a, "499", last)
		wantByKey(t, s.e, s.a, "reminder", reminder)
		must.Equal(t, "the repeat of the reminder", s.postOnce("/200", keyed("reminder", s.nextYear)), reminder)
	})
}

// An engine with commands 10 has written the backup, so the file never changes. A trim has dropped one send, and
// the period before a split. A reminder has outlived that period.
func TestStoredSplitsOwnEntriesAndLossesOfCommands10AreRead(t *testing.T) {
	simulateCallbacks(t, nil, func(t *testing.T, shop *callbackShop) {
		s := keptShop{shop, shop.restart}
		file, err := os.ReadFile("testdata/trimmed-10.tar.gz")
		s.check(err)
		archive, err := gzip.NewReader(bytes.NewReader(file))
		s.check(err)
		s.opts.FS = vfs.NewMem()
		writtenAt := unpack(t, s.opts.FS, "data", archive).Manifest.CreatedAt
		s.skip(writtenAt.Add(time.Minute).Sub(s.e.Now()))
		s.restart()
		s.a = s.e.state().Directory().Accounts()[0]

		wantByKey(t, s.e, s.a, "trimmed")
		for key, send := range map[string]func(*Send){"reminder": keyed("reminder", s.nextYear), "kept": keyed("kept")} {
			id := s.postOnce("/200", send)
			must.Equal(t, "the repeat of "+key+" is a duplicate", id.Time().Before(writtenAt), true)
			wantByKey(t, s.e, s.a, key, id)
		}
		if ids, isIncomplete := s.export(Filter{}, writtenAt.Add(-time.Hour), s.e.Now()); len(ids) != 1 || !isIncomplete {
			t.Errorf("the export has %v, incomplete %t", ids, isIncomplete)
		}
	})
}

func TestKeysFromBeforeTheUpgradeAreFoundAndHaveDuplicates(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		log := newSharedLog(2)
		leader, follower := log.member(), log.member()
		log.hasOlderNode.Store(true)
		c := newIdleCompany(t)
		c.opts = c.options(func(o *Options) { o.Replica = leader })
		c.e = openEngine(t, c.opts)
		next := openEngine(t, c.options(func(o *Options) { o.Replica, o.FS = follower, vfs.NewMem() }))
		leader.lead(t)
		c.addApp()
		send := func(e *Engine, body string) Receipt {
			s := c.newSend(body)
			s.IdempotencyKey = "order-7"
			r, err := e.Send(t.Context(), c.a, s)
			c.check(err)
			return r
		}
		old := send(c.e, works)
		log.hasOlderNode.Store(false)
		recent := send(c.e, fails)
		synctest.Sleep(2 * time.Minute)
		bury(t, c.e, c.a, targetOf(t, clinicHost))
		for _, e := range []*Engine{c.e, next} {
			if e == next {
				follower.lead(t)
			}
			wantByKey(t, e, c.a, "order-7", old.ID, recent.ID)
			must.Equal(t, "the repeat of the old send", send(e, works).ID, old.ID)
			must.Equal(t, "the repeat of the new send", send(e, fails).ID, recent.ID)
		}
	})
}

// Whatever happens, a key's list has the stored sends with that key, and a repeat is a duplicate exactly while
// its send is stored and within the window.
func TestIndexAgreesWithTheStoredSends(t *testing.T) {
	seed := randtest.Seed(t)
	options := func(o *Options) { o.RetainFinished, o.RetainDead = 2*aDay, 5*aDay }
	simulateCallbacks(t, options, func(t *testing.T, shop *callbackShop) {
		s, rng := keptShop{shop, func() {}}, rand.New(rand.NewPCG(seed, 0))
		byKey, latest := make(map[string][]DeliveryID), make(map[string]DeliveryID)
		isGone := func(id DeliveryID) bool { return s.statuses(id) == "gone" }
		for range 250 {
			key := fmt.Sprint("k", rng.IntN(6))
			switch n := rng.IntN(20); {
			case n < 13:
				path, change, window := []string{"/200", "/500", "/201"}[n%3], keyed(key), aDay
				name := key + path
				if path == "/201" {
					change = keyed(key, s.nextYear)
				} else if key == "k0" {
					change, window, name = keyed(key, fromQStash), qstashWindow, key
				}
				before := latest[name]
				age := s.e.Now().Sub(before.Time())
				isDuplicate := age < window && !isGone(before)
				id := s.postOnce(path, change)
				if (id == before) != isDuplicate && (age-window).Abs() > 2*time.Hour { // the window is longer after a leap of the clock
					t.Fatalf("%s, %v after %s, is %s", name, age, before, id)
				}
				if id != before {
					byKey[key], latest[name] = append(byKey[key], id), id
				}
			case n < 16:
				s.age(time.Duration(rng.Int64N(int64(aDay))))
			case n == 16:
				s.restart()
			case n == 17:
				at := uint32(s.e.Now().Unix()) + 1
				s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), command.AppendKeyIndex(nil, &command.KeyIndex{Account: s.a, SplitAt: at})))
			case len(byKey[key]) > 0:
				s.purge(byKey[key][rng.IntN(len(byKey[key]))])
			}
			byKey[key] = slices.DeleteFunc(byKey[key], isGone)
			wantByKey(t, s.e, s.a, key, byKey[key]...)
		}
	})
}

package scheduler

import (
	"encoding/binary"
	"testing"
)

// Distant retries use a bounded part of memory for any number of lanes, and start on time.
func TestFarRetriesWaitOnDisk(t *testing.T) {
	const lanes, each, upper = 500, 4, 1600
	s := New(Options{MemoryItems: upper})
	disk := make(map[LaneKey][]Item) // by due time: ids and dues ascend together
	for n := range lanes * each {
		k := LaneKey{Account: 1, Destination: uint64(n % lanes)}
		it := Item{Due: Time(farMs + 1 + n), Attempt: 2}
		binary.BigEndian.PutUint64(it.ID[:], uint64(n+1))
		disk[k] = append(disk[k], it)
		s.Add(k, it, 0, 0)
		if got := s.Stats().Items; got > upper/farPart {
			t.Fatalf("%d of %d items in memory, want at most %d", got, n+1, upper/farPart)
		}
	}
	started := 0
	for now := Time(0); now <= farMs+lanes*each; now += 100 {
		for s.Wake(now); ; {
			if req, ok := s.NextPage(); ok {
				all := disk[req.Lane]
				for len(all) > 0 && all[0].Position().Compare(req.From) < 0 {
					all = all[1:]
				}
				n := min(len(all), req.Limit)
				s.AddPage(req, Page{Items: all[:n], More: n < len(all)}, now)
				continue
			}
			next, ok := s.Next(now)
			if !ok {
				break
			}
			if next.Item.Due > now || next.Item.Due < now-100 {
				t.Fatalf("at %d: started an item due at %d", now, next.Item.Due)
			}
			s.Done(next.Lane, next.Item.ID, Ended{}, now)
			s.Recorded(next.Lane, next.Item.ID)
			started++
		}
	}
	if started != lanes*each {
		t.Errorf("%d started of %d", started, lanes*each)
	}
}

// AddPage overwrites the shared queue's cursor. An item that is left to that cursor meanwhile must not be lost.
func TestItemLeftOnDiskDuringASharedPageIsFound(t *testing.T) {
	const later = clock + 2*farMs
	retry := func(n int, url uint64, due Time) Item {
		return Item{ID: num(n), Due: due, Attempt: 2, Class: Retry, URL: url}
	}
	for name, c := range map[string]struct {
		options Options
		item    func(n int) Item
	}{
		"a sparse URL":      {Options{HeadItems: minHeadItems}, func(n int) Item { return retry(n, 1, clock) }},
		"memory pressure":   {Options{MemoryItems: 16}, func(n int) Item { return retry(n, uint64(n), later) }},
		"too many far URLs": {Options{URLs: 4}, func(n int) Item { return retry(n, uint64(n), later) }},
	} {
		w := newSim(t, 1, c.options)
		l := w.lane(home, steady(workTime))
		w.s.Restore(home, Position{}, clock)
		shared, _ := w.s.NextPage() // its snapshot is empty
		for n := 1; n <= 20; n++ {
			w.live[num(n)] = &simDelivery{id: num(n), lane: l}
			w.add(w.live[num(n)], c.item(n))
		}
		for n := 1; n <= minHeadItems/2; n++ { // the head of the sparse URL runs out
			w.s.Cancel(home, num(n))
			delete(w.live, num(n))
		}
		if own, ok := w.s.NextPage(); ok {
			w.s.AddPage(own, Page{Items: l.disk[minHeadItems/2:][:1], More: true}, clock)
		}
		w.s.AddPage(shared, Page{}, clock)
		w.run(60)
		if len(w.live) > 0 {
			t.Errorf("%s: %d deliveries were never started", name, len(w.live))
		}
	}
}

// A URL's own page may be older than the shared page, and lack the items that this brings.
func TestSharedPageLeavesNothingToAURLWhosePageIsOut(t *testing.T) {
	s := New(Options{HeadItems: minHeadItems})
	var items []Item
	for n := range 3 * minHeadItems {
		items = append(items, Item{ID: num(n), Due: clock, Attempt: 1, URL: 1})
	}
	canceled, found := items[:2*minHeadItems], items[2*minHeadItems:]
	for _, it := range canceled {
		s.Add(home, it, 0, clock)
	}
	for _, it := range canceled {
		s.Cancel(home, it.ID)
	}
	own, _ := s.NextPage()
	s.Restore(home, found[0].Position(), clock)
	shared, _ := s.NextPage()
	s.AddPage(shared, Page{Items: found}, clock)
	s.AddPage(own, Page{}, clock)
	if got := s.Stats().Items; got != len(found) {
		t.Errorf("%d of %d items are kept", got, len(found))
	}
}

// If the clock steps back during a read, the shared cursor seems to have passed the present.
func TestSharedCursorIsNotRewoundWhileItsPageIsOut(t *testing.T) {
	s := New(Options{})
	s.Restore(home, Position{Due: clock}, clock)
	shared, _ := s.NextPage()
	skipped := Position{Due: clock - 5000}
	s.lanes.at(s.byKey[laneID{home, false}]).leaveOut(skipped)
	s.Probe(home, clock-1000)
	s.AddPage(shared, Page{}, clock-1000)
	if next, _ := s.NextPage(); next.From != skipped {
		t.Errorf("the next page begins at %+v, want %+v", next.From, skipped)
	}
}

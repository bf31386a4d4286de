package scheduler

import "slices"

// StoredBelow and Wake mark up to settleItems items as stored per call, and Add marks up to
// settleAtAdd. Add marks more items than it adds, so the remaining work shrinks under any load.
const (
	settleItems = 1024
	settleAtAdd = 2
)

// enqueue adds an unlinked item to its URL's queue.
func (s *Scheduler) enqueue(u *url, i itemRef) {
	n := s.items.at(i)
	u.waiting[n.class] = s.items.push(u.waiting[n.class], i)
	if s.onDisk(n.logIndex) {
		n.state = itemStored
		s.items.append(&u.stored, i)
		s.stored++
	} else {
		n.state = itemYoung
		s.countYoung(u, +1)
		s.items.append(&s.young, i)
	}
}

// dequeue removes a waiting item from its queue. The item stays in the slab.
func (s *Scheduler) dequeue(u *url, i itemRef) {
	n := s.items.at(i)
	u.waiting[n.class] = s.items.remove(u.waiting[n.class], i)
	if n.state == itemStored {
		s.items.unlink(&u.stored, i)
		s.stored--
	} else {
		s.countYoung(u, -1)
		s.items.unlink(&s.young, i)
	}
}

// forget frees an item that is in no heap or list.
func (s *Scheduler) forget(i itemRef) {
	delete(s.byID, s.items.at(i).id)
	s.items.put(i)
}

// onDisk reports whether the items of a log entry are certainly on disk.
func (s *Scheduler) onDisk(logIndex uint64) bool { return logIndex < s.storedBelow }

// leftToDisk reports whether a stored item at p can be dropped from memory, because a later read
// from diskNext will find it. That is unsafe while a page is being read: the snapshot may lack the
// item, and AddPage may move diskNext past it.
func (s *Scheduler) leftToDisk(u *url, p Position) bool {
	if !u.onDisk || u.page == pageOut || p.Compare(u.diskNext) < 0 {
		return false
	}
	u.leftAt = s.lanes.at(u.lane).restPage
	return true
}

const (
	// An item due more than farMs milliseconds from now may wait on disk. Reading it back is cheap
	// compared with that wait.
	farMs = 10_000
	// Such items are left on disk once 1/farPart of MemoryItems is in use.
	farPart = 16
)

// leaveFar reports whether it left the stored item at p on disk, which it does under memory
// pressure if the item is due much later. This keeps retries to a hundred thousand dead
// destinations out of memory. The lane's shared queue reads the item back.
func (s *Scheduler) leaveFar(k LaneKey, p Position) bool {
	if s.stored < s.opts.MemoryItems/farPart || p.Due < s.now+farMs {
		return false
	}
	r, rest := s.urlFor(k, 0)
	if rest.page == pageOut {
		return false
	}
	if !rest.onDisk || p.Compare(rest.diskNext) < 0 {
		rest.onDisk, rest.diskNext = true, p
		s.sweep(rest)
		s.refresh(r, rest)
	}
	return true
}

// settle marks up to n flushed items as stored, and drops those not needed in memory. s.young is in
// log order, except for items that were returned or added out of order. Those are settled late, but
// never early.
func (s *Scheduler) settle(n int) {
	for ; n > 0 && s.unsettled(); n-- {
		i := s.young.head
		it := s.items.at(i)
		u := s.urls.at(it.url)
		if s.leftToDisk(u, it.position()) {
			// The URL's due time is unchanged, because diskNext comes first. But this may have been
			// the only item that it could start.
			r := it.url
			s.dequeue(u, i)
			s.forget(i)
			if u.ready {
				s.refresh(r, u)
			}
			continue
		}
		s.items.unlink(&s.young, i)
		s.countYoung(u, -1)
		it.state = itemStored
		s.items.append(&u.stored, i)
		s.stored++
		s.trim(u)
	}
}

// unsettled reports whether the first item of s.young has reached the disk.
func (s *Scheduler) unsettled() bool {
	return s.young.head != 0 && s.onDisk(s.items.at(s.young.head).logIndex)
}

// headItems returns how many stored items a URL may keep in memory: two of its pages, or usualHead
// if that is more and memory is at most half full.
func (s *Scheduler) headItems(u *url) int {
	limit := min(s.opts.HeadItems, 2*firstPage<<u.pageSize)
	if s.stored <= s.opts.MemoryItems/2 {
		return max(limit, min(s.opts.HeadItems, usualHead))
	}
	return limit
}

// usualHead is the head that any URL may have while there is space.
const usualHead = 256

// shrink drops all of a URL's head but one small page.
func (s *Scheduler) shrink(u *url) {
	u.pageSize = 0
	s.trimTo(u, minHeadItems)
}

// trim drops the last stored items of an oversized head. It cuts to half the limit, which amortizes
// the sort to O(log n) per item. The earliest items stay, so the URL's due time is unchanged.
func (s *Scheduler) trim(u *url) { s.trimTo(u, s.headItems(u)) }

func (s *Scheduler) trimTo(u *url, limit int) {
	if int(u.stored.count) <= limit || u.page == pageOut {
		return
	}
	all := s.scratch[:0]
	for i := u.stored.head; i != 0; i = s.items.at(i).next {
		all = append(all, i)
	}
	slices.SortFunc(all, func(a, b itemRef) int {
		return s.items.at(a).position().Compare(s.items.at(b).position())
	})
	drop := all[limit/2:]
	first := s.items.at(drop[0]).position()
	if l := s.lanes.at(u.lane); u.hash == 0 && l.urls > 1 {
		l.leaveOut(first)
	} else {
		if !u.onDisk || first.Compare(u.diskNext) < 0 {
			u.onDisk, u.diskNext = true, first
		}
		u.leftAt = l.restPage
	}
	for _, i := range drop {
		s.dequeue(u, i)
		s.forget(i)
	}
	s.scratch = all[:0]
}

// trimNext trims one URL, round robin, if memory is more than half full. Heads filled while memory
// was plentiful thus shrink without a scan of all URLs.
func (s *Scheduler) trimNext() {
	if s.stored <= s.opts.MemoryItems/2 {
		return
	}
	if s.hand++; s.hand > s.urls.last {
		s.hand = 1
	}
	if u := s.urls.at(s.hand); u.lane != 0 {
		s.trim(u)
	}
}

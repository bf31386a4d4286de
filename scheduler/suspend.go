package scheduler

import "maps"

// Suspend stops starting the account's items, including those added later, until Resume. Attempts
// in flight continue. Like Resume and Forget, it scans all URLs, at a few nanoseconds each.
func (s *Scheduler) Suspend(account uint64) {
	s.suspended[account] = struct{}{}
	s.setSuspended(account, true)
}

// Resume ends a suspension. The account's lanes begin a slow start, so that the backlog does not
// flood their destinations.
func (s *Scheduler) Resume(account uint64, now Time) {
	s.now = now
	delete(s.suspended, account)
	s.setSuspended(account, false)
}

// Forget drops the waiting items and limits of an account whose disk queues were deleted. Busy
// items are Recorded as usual. A URL with a pending page keeps its cursor until the page arrives.
func (s *Scheduler) Forget(account uint64, now Time) {
	s.now = now
	maps.DeleteFunc(s.limits, func(k LaneKey, _ LaneLimits) bool { return k.Account == account })
	maps.DeleteFunc(s.urlLimits, func(k LaneKey, _ LaneLimits) bool { return k.Account == account })
	maps.DeleteFunc(s.usages, func(k LaneKey, _ QuotaUsage) bool { return k.Account == account })
	s.eachURL(account, func(r urlRef, u *url) {
		for c := range u.waiting {
			for u.waiting[c] != 0 {
				s.drop(u.waiting[c])
			}
		}
		if u.page == pageNone {
			u.onDisk, u.diskNext = false, Position{}
		}
		s.refresh(r, u)
	})
	s.Resume(account, now)
}

func (s *Scheduler) setSuspended(account uint64, suspended bool) {
	ref, ok := s.byAccount[account]
	if !ok || s.accounts.at(ref).suspended == suspended {
		return
	}
	s.accounts.at(ref).suspended = suspended
	s.eachURL(account, func(r urlRef, u *url) {
		if l := s.lanes.at(u.lane); !suspended && l.firstURL == r {
			l.control.resumed(s.now)
		}
		s.refresh(r, u)
	})
}

package scheduler

// Paged answers a page request for a lane whose items have no URL.
//
// Deprecated: use [Scheduler.AddPage].
func (s *Scheduler) Paged(k LaneKey, items []Item, more bool, now Time) {
	s.AddPage(PageRequest{Lane: k}, Page{Items: items, More: more}, now)
}

// PageFailed answers a page request for a lane whose items have no URL.
//
// Deprecated: use [Scheduler.FailPage].
func (s *Scheduler) PageFailed(k LaneKey, now Time) {
	s.FailPage(PageRequest{Lane: k}, now)
}

// WaitingFor is WaitingForURL for an item whose URL is not known.
//
// Deprecated: use [Scheduler.WaitingForItem].
func (s *Scheduler) WaitingFor(k LaneKey, due, now Time) Reason {
	why, _ := s.WaitingForURL(k, 0, due, now)
	return why
}

// Return gives back an item whose attempt was not started: it waits again, at
// its old position. Its lane starts nothing before resume, which may be now.
//
// Deprecated: the engine ends every attempt with [Scheduler.Done] and [Scheduler.Recorded].
func (s *Scheduler) Return(k LaneKey, id ID, resume, now Time) {
	s.now = now
	i, ok := s.byID[id]
	if !ok {
		return
	}
	n := s.items.at(i)
	r := n.url
	u := s.urls.at(r)
	l := s.lanes.at(u.lane)
	if n.waiting() || l.key != k {
		return
	}
	l.resumeAt = max(l.resumeAt, resume)
	s.putBack(u, i)
	s.refresh(r, u)
}

// Young is the old name of InMemory. Fields cannot have a second name, so the fields of the views and
// of Stats keep the word.
//
// Deprecated: use [Scheduler.InMemory].
func (s *Scheduler) Young(account uint64) int { return s.InMemory(account) }

// YoungAccounts is the old name of InMemoryAccounts.
//
// Deprecated: use [Scheduler.InMemoryAccounts].
func (s *Scheduler) YoungAccounts() int { return s.InMemoryAccounts() }

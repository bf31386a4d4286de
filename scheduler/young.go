package scheduler

// Young returns how many items of an account wait in memory and are not known to
// be on disk.
func (s *Scheduler) Young(account uint64) int {
	return int(s.accounts.at(s.byAccount[account]).young)
}

// YoungAccounts returns the number of accounts with unflushed items.
func (s *Scheduler) YoungAccounts() int { return s.youngAccounts }

// countYoung adds n, which may be negative, to the counts of unflushed items.
func (s *Scheduler) countYoung(u *url, n int32) {
	u.young += n
	if u.band == bandFast {
		s.youngFast += int(n)
	}
	a := s.accounts.at(s.lanes.at(u.lane).account)
	before := a.young
	a.young += n
	switch {
	case before == 0:
		s.youngAccounts++
	case a.young == 0:
		s.youngAccounts--
	}
}

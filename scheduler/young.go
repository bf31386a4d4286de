package scheduler

// Young returns how many items of an account wait in memory and are not known to
// be on disk.
func (s *Scheduler) Young(account uint64) int {
	return int(s.accounts.at(s.byAccount[account]).young)
}

// YoungAccounts returns the number of accounts with unflushed items.
func (s *Scheduler) YoungAccounts() int { return s.heads.youngAccounts }

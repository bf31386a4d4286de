package scheduler

// Young returns how many of an account's in-memory items wait.
func (s *Scheduler) Young(account uint64) int {
	return int(s.accounts.at(s.byAccount[account]).young)
}

// YoungAccounts returns the number of accounts with in-memory items.
func (s *Scheduler) YoungAccounts() int { return s.heads.youngAccounts }

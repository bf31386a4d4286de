package scheduler

// InMemory returns how many of an account's in-memory items wait.
func (s *Scheduler) InMemory(account uint64) int {
	return int(s.accounts.at(s.byAccount[account]).inMemory)
}

// InMemoryAccounts returns the number of accounts with in-memory items.
func (s *Scheduler) InMemoryAccounts() int { return s.heads.inMemoryAccounts }

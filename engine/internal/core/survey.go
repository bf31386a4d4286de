package core

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
)

// AccountsOf returns the accounts that a survey covers, and counts them as examined.
func (c *Core) AccountsOf(s *condition.Survey) []account.ID {
	accounts := []account.ID{account.ID(s.Account)}
	if s.Account == 0 {
		accounts = c.State().Directory().Accounts()
	}
	s.Examined(len(accounts))
	return accounts
}

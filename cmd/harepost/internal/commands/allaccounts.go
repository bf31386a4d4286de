package commands

import (
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
)

// allAccountsFlag is the flag of the lists that the operator can get for all accounts together.
type allAccountsFlag struct {
	AllAccounts bool `name:"all-accounts" help:"List all accounts together, using the admin token. That is the default without an API key or --account-id."`
}

func (a allAccountsFlag) listsAll(k remote.AccountFlags) bool {
	return a.AllAccounts || k.APIKey == "" && k.AccountID == "" && k.Operator().HasToken()
}

// session returns a session with the credential that the list needs.
func (a allAccountsFlag) session(k remote.AccountFlags) (*remote.Session, error) {
	switch {
	case !a.listsAll(k):
		return k.ProvideSession()
	case k.AccountID != "":
		return nil, exit.Usagef("--all-accounts cannot be combined with --account-id or HAREPOST_ACCOUNT_ID")
	}
	return k.Operator().ProvideSession()
}

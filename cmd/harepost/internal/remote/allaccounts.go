package remote

import "github.com/harepost/harepost/cmd/harepost/internal/exit"

// AllAccountsFlag is the flag of the lists that the operator can get for all accounts together.
type AllAccountsFlag struct {
	AllAccounts bool `name:"all-accounts" help:"Cover all accounts, using the admin token. That is the default without an API key or --account-id."`
}

// CoversAll reports whether the list is of all accounts.
func (a AllAccountsFlag) CoversAll(k AccountFlags) bool {
	return a.AllAccounts || k.APIKey == "" && k.AccountID == "" && k.Operator().HasToken()
}

// Session returns a session with the credential that the list needs.
func (a AllAccountsFlag) Session(k AccountFlags) (*Session, error) {
	switch {
	case !a.CoversAll(k):
		return k.ProvideSession()
	case k.AccountID != "":
		return nil, exit.Usagef("--all-accounts cannot be combined with --account-id or HAREPOST_ACCOUNT_ID")
	}
	return k.Operator().ProvideSession()
}

package source

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/test/must"
)

func (s *shop) addTwin() engine.AccountID {
	twin, err := s.env.Engine.Accounts().Create(s.t.Context(), "shop")
	must.NoError(s.t, err)
	return twin.Account.ID
}

func TestSourceKeepsItsAccountBesideATwin(t *testing.T) {
	for name, work := range map[string]func(*shop){
		"it has been idle": func(s *shop) { s.drain() },
		"an earlier release has left only receipts": func(s *shop) {
			in, err := s.openIntake()
			must.NoError(s.t, err)
			s.insert("acme", message+"}")
			_, _, err = s.transfer(in, &s.table, minBatch)
			must.NoError(s.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := openShop(t)
			work(s)
			s.addTwin()
			s.cutPower()
			must.Equal(t, "the account before a session", s.accountID(), s.account)
			s.insert("", send+"}")
			s.drain()
			must.Equal(t, "the account's sends", len(s.keys()), 1)
		})
	}
}

// The older account may be a stranger's, which must not get the company's requests.
func TestNewSourceDoesNotChooseBetweenTwins(t *testing.T) {
	s := openShop(t)
	twin := s.addTwin()
	if _, err := s.session(t.Context()); !strings.Contains(err.Error(), "give account= the id of one") {
		t.Error(err)
	}
	s.Source.account = twin.String()
	s.drain()
	must.Equal(t, "the account", s.accountID(), twin)
}

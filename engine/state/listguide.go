package state

import (
	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// The guide reads guideBatch ids at a time, which counts as guideCost rows.
const (
	guideBatch = 128
	guideCost  = 100
)

// An appGuide lets a list of one application's deliveries skip the rows of all others.
//
// A delivery's id begins like the id of its message, so the history's index of the application's
// messages says where its rows can be. The list and the index take turns, each skipping to the
// position of the other. A page thus costs what the sparser of the two costs.
type appGuide struct {
	history   HistoryReader
	account   account.ID
	app       fanout.ID
	eventType string // empty: all

	ids     []delivery.ID // the next messages, newest first
	atEnd   bool          // the index has no further ones
	horizon delivery.ID   // rows below it can outlive their index entries
}

// guideFor returns nil if no index helps with a filter.
func (s *State) guideFor(a account.ID, f *delivery.Filter) *appGuide {
	if a == account.All || fanout.ID(f.App).IsZero() {
		return nil
	}
	return &appGuide{history: s.History(), account: a, app: f.App, eventType: f.EventType}
}

func (g *appGuide) selects(app fanout.ID, eventType string) bool {
	return app == g.app && (g.eventType == "" || eventType == g.eventType)
}

// skip lowers l.upper to just above the next row that can belong to the application.
func (g *appGuide) skip(l *lister) (err error) {
	sequence := l.upper.Sequence()
	for len(g.ids) > 0 && g.ids[0].Sequence() > sequence {
		g.ids = g.ids[1:]
	}
	if len(g.ids) == 0 && !g.atEnd {
		l.examined += guideCost
		g.ids, g.horizon, err = g.history.MessageIDs(g.account, g.app, g.eventType, l.lower, delivery.MakeID(sequence+1, 0), guideBatch)
		g.atEnd = len(g.ids) < guideBatch
	}
	next := g.horizon
	if len(g.ids) > 0 {
		next = g.ids[0]
	}
	if next.Sequence() < sequence {
		l.upper = delivery.MakeID(next.Sequence()+1, 0)
	}
	return err
}

package finder

import (
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/search"
)

// A rank says how well an object matches. The best is the lowest.
type rank uint8

const (
	exact   rank = iota
	begins       // a field begins with the text
	partial      // each word is in some field
	related      // some of the words match
	noMatch
)

// A match is a rank, with the field to which it is due.
type match struct {
	rank  rank
	field string
}

// A hit is a search.Hit before its owners are read.
type hit struct {
	search.Hit
	rank    rank
	account account.ID
	app     fanout.ID // or zero
}

// A ranking keeps the best hits, ordered by rank, then by kind, then by arrival.
type ranking struct {
	list  []hit
	limit int
	more  bool // a hit was left out
}

// place returns where a hit would stand, and whether that is within the limit. A scan asks before
// it builds a hit.
func (g *ranking) place(r rank, k search.Kind) (i int, ok bool) {
	if r == noMatch {
		return 0, false
	}
	for i = len(g.list); i > 0; i-- {
		if last := &g.list[i-1]; last.rank < r || last.rank == r && last.Kind <= k {
			break
		}
	}
	return i, i < g.limit
}

// admits reports whether a hit would be kept, and otherwise counts it as left out.
func (g *ranking) admits(m match, k search.Kind) bool {
	_, ok := g.place(m.rank, k)
	g.more = g.more || !ok && m.rank != noMatch
	return ok
}

// add keeps h if it is among the best. An object is listed once, for its first match.
func (g *ranking) add(m match, h hit) {
	h.rank, h.Match = m.rank, m.field
	isKnown := slices.ContainsFunc(g.list, func(o hit) bool { return o.Kind == h.Kind && o.ID == h.ID && o.account == h.account })
	if isKnown || !g.admits(m, h.Kind) {
		return
	}
	i, _ := g.place(h.rank, h.Kind)
	if g.list = slices.Insert(g.list, i, h); len(g.list) > g.limit {
		g.list, g.more = g.list[:g.limit], true
	}
}

func (g *ranking) hasExact() bool { return len(g.list) > 0 && g.list[0].rank == exact }

// hasApp reports whether an application is listed.
func (g *ranking) hasApp(a account.ID, app fanout.ID) bool {
	return slices.ContainsFunc(g.list, func(h hit) bool { return h.Kind == search.Application && h.account == a && h.app == app })
}

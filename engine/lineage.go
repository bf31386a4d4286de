package engine

import (
	"github.com/harepost/harepost/engine/internal/upkeep/descent"
	"github.com/harepost/harepost/engine/internal/upkeep/shipping"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/lineage"
)

func init() {
	lineage.Of = func(e any) (lineage.Keeper, lineage.Feed) { return e.(*Engine).descent, e.(*Engine).feed }
	lineage.Describe = shipping.Describe
	lineage.Stored = func(st any) (lineage.Lineage, error) { return descent.Stored(st.(*state.State)) }
}

// openFeed connects the feed to the log. Half of LogBytes lets the log shrink below that size.
func (e *Engine) openFeed() {
	e.feed.Applied(e.state().Applied())
	if l, ok := e.log.(shipping.Log); ok {
		if e.feed.Attach(l, e.opts.LogBytes/2); e.opts.ShipsLog {
			e.feed.Keep(1) // until the shipper knows what its target has
		}
	}
}

// releaseAgain repeats the last release, for which the feed may have kept entries.
func (e *Engine) releaseAgain(st *state.State) error {
	if !e.feed.IsKeeping() {
		return nil
	}
	_, low, err := st.Durable()
	if err == nil {
		e.releaseLog(low)
	}
	return err
}

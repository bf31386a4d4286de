package retention

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/state"
)

const (
	// A step drops the excess, clamped to between 1/minTrimPart and 1/maxTrimPart of the finished
	// data.
	minTrimPart, maxTrimPart = 64, 8

	// The smallest accounts are not trimmed while they use less than 1/sparedPart of the data
	// together. Their dead letters would make little space for another account's backlog.
	sparedPart = 16

	// trimTries bounds the binary search for an account's cutoff.
	trimTries = 20
)

// Trim drops the oldest finished deliveries and messages of the accounts that use most. It reports
// false when there are none to drop.
func (q *Quota) Trim(st *state.State, used int64) (left bool, err error) {
	// A flush lets the log be truncated immediately.
	if err := st.FlushSoon(); err != nil {
		return true, err
	}
	t := trimStep{
		core: q.core, state: st, term: q.core.Term(), withHistory: canDropHistory(q.core),
		remembered: q.core.TrustedNow().Add(-q.window).UnixMilli(),
	}
	users, drained, err := t.measure()
	if err != nil {
		return true, err
	}
	if users = withoutSmallest(users, used/sparedPart); len(users) == 0 {
		if t.withHistory { // only rows may be left, which kept their eventIds
			pass := state.HistoryCutoffs{Before: t.remembered, EventIDs: true}
			if left, _, err = dropHistory(st, q.core, drained, pass); left || err != nil {
				return true, err
			}
		}
		return false, q.unpinLog()
	}
	var all int64
	for _, u := range users {
		all += u.finishedBytes
	}
	want := min(max(used-q.lowWater(), all/minTrimPart), all/maxTrimPart)
	others, err := t.trimLargest(users, want)
	// Pending messages between the finished ones make an estimate too high.
	if err == nil && t.droppedBytes < want/2 && len(others) > 0 {
		_, err = t.trimLargest(others, want-t.droppedBytes)
	}
	if err != nil {
		return true, fmt.Errorf("trim: %w", err)
	}
	reportDrop(q.core, meter.DroppedForSize, t.droppedBytes, time.UnixMilli(t.until),
		"largest_account", users[0].account, "accounts", t.accounts, "bytes_before", used, "limit", q.max)
	return true, st.FlushSoon() // a deletion frees no space until it is flushed
}

// A usage is the disk space of an account that has finished data.
type usage struct {
	account       account.ID
	bytes         int64 // including pending deliveries, indexes and records
	finishedBytes int64 // at most bytes
	finished      *state.Finished
}

// above returns how much the account must drop to come down to a level, as far as it can.
func (u *usage) above(level int64) int64 { return min(max(u.bytes-level, 0), u.finishedBytes) }

// A trimStep is one call of Trim.
type trimStep struct {
	core        *core.Core
	state       *state.State
	term        uint64
	withHistory bool
	remembered  int64 // see state.HistoryCutoffs

	// The result so far.
	droppedBytes int64
	accounts     int
	until        int64 // the latest cutoff, in Unix milliseconds
}

// measure returns the accounts with finished data, the largest first, and the other accounts.
func (t *trimStep) measure() (users []usage, drained []account.ID, err error) {
	for _, a := range t.core.State().Directory().Accounts() {
		u := usage{account: a}
		if u.finished, err = t.state.FinishedOf(a, t.withHistory); err != nil {
			return nil, nil, err
		}
		if u.finished == nil {
			drained = append(drained, a)
			continue
		}
		if u.finishedBytes, err = u.finished.DiskBytes(u.finished.Newest + 1); err != nil {
			return nil, nil, err
		}
		if u.bytes, err = t.state.DiskBytesOf(a); err != nil {
			return nil, nil, err
		}
		u.bytes = max(u.bytes, u.finishedBytes) // a compaction may lie between the two
		users = append(users, u)
	}
	slices.SortStableFunc(users, func(x, y usage) int { return cmp.Compare(y.bytes, x.bytes) })
	return users, drained, nil
}

// withoutSmallest removes the last users for as long as they take less than maxBytes together.
func withoutSmallest(users []usage, maxBytes int64) []usage {
	for len(users) > 0 && users[len(users)-1].bytes < maxBytes {
		maxBytes -= users[len(users)-1].bytes
		users = users[:len(users)-1]
	}
	return users
}

// levelFor returns the highest level that frees want bytes if all users come down to it, or 0.
func levelFor(users []usage, want int64) int64 {
	const unit = 64 // keeps the search within an int
	return unit * int64(sort.Search(int(users[0].bytes/unit), func(i int) bool {
		var freed int64
		for k := range users {
			freed += users[k].above(unit * int64(i+1))
		}
		return freed < want
	}))
}

// trimLargest drops about want bytes by bringing the largest users down to one level. It returns
// those that it has left alone. The first is always trimmed, since unflushed data has no size yet.
func (t *trimStep) trimLargest(users []usage, want int64) (others []usage, err error) {
	level := levelFor(users, want)
	var cmds [][]byte
	for i := range users {
		u := &users[i]
		if i > 0 && u.above(level) == 0 {
			others = append(others, *u)
			continue
		}
		until, err := trimUntil(u.finished, u.above(level))
		if err != nil {
			return nil, err
		}
		c := command.Trim{First: u.account, Last: u.account, Accepted: until}
		t.accounts, t.until = t.accounts+1, max(t.until, until)
		needed, bytes, err := t.state.NeedsTrim(c)
		if err != nil {
			return nil, err
		}
		if t.droppedBytes += bytes; needed {
			cmds = append(cmds, command.AppendTrim(nil, &c))
		}
		if err := t.trimHistory(u.account, until); err != nil {
			return nil, err
		}
	}
	for part := range slices.Chunk(cmds, AccountsPerCommand) { // these share a sync
		if err := t.core.ProposeAll(t.core.Context(), t.term, part); err != nil {
			return nil, err
		}
	}
	return others, nil
}

// trimHistory drops an account's messages from before until, in Unix milliseconds.
func (t *trimStep) trimHistory(a account.ID, until int64) error {
	if !t.withHistory {
		return nil
	}
	pass := state.HistoryCutoffs{Before: until, EventIDs: true, Remembered: t.remembered}
	_, bytes, err := dropHistory(t.state, t.core, []account.ID{a}, pass)
	t.droppedBytes += bytes
	return err
}

// trimUntil returns the cutoff in Unix milliseconds before which the finished data has want bytes.
func trimUntil(finished *state.Finished, want int64) (until int64, err error) {
	after, until := finished.Oldest, finished.Newest+1
	for try := 0; try < trimTries && until-after > 1 && err == nil; try++ {
		var n int64
		middle := after + (until-after)/2
		if n, err = finished.DiskBytes(middle); n >= want {
			until = middle
		} else {
			after = middle
		}
	}
	return until, err
}

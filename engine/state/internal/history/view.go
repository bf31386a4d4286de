package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/engine/state/internal/keys"
)

// A view reads one account's history as of one moment. Like a wire.Reader, it keeps its first
// error and then finds nothing, so its user checks for errors only once.
type view struct {
	reader  Reader
	account account.ID
	cursors []*cursor
	err     error

	confirmations map[fanout.ID]uint64 // results of confirmed
	listeners     map[fanout.ID]bool   // results of isForListen
}

// read calls fn with a view of an account, and returns the view's error.
func (r Reader) read(a account.ID, fn func(*view)) error {
	v := view{reader: r, account: a}
	fn(&v)
	return v.close()
}

// close closes the cursors, and returns the view's error.
func (v *view) close() error {
	for _, c := range v.cursors {
		if c.it != nil {
			v.err = errors.Join(v.err, c.it.Close())
		}
	}
	return v.err
}

// check keeps the error of reading a key, and reports whether the view is still usable.
func (v *view) check(key []byte, err error) bool {
	if err != nil && v.err == nil {
		v.err = fmt.Errorf("history: key %x: %w", key, err)
	}
	return v.err == nil
}

// A cursor moves over an account's keys in one key space. The keys that it stops at have the length
// of that space. A key and its value are valid until the next move.
type cursor struct {
	view   *view
	prefix []byte           // the space and the account
	it     *pebble.Iterator // nil only if the view has an error
}

// in returns the view's only cursor for a key space.
func (v *view) in(space byte) *cursor {
	for _, c := range v.cursors {
		if c.prefix[0] == space {
			return c
		}
	}
	c := &cursor{view: v, prefix: keys.AppendAccount(nil, space, v.account)}
	o := &pebble.IterOptions{LowerBound: c.prefix, UpperBound: keys.Successor(c.prefix)}
	var err error
	if len(v.cursors) == 0 {
		c.it, err = v.reader.db.NewIter(o)
	} else if v.err == nil {
		c.it, err = v.cursors[0].it.Clone(pebble.CloneOptions{IterOptions: o})
	}
	v.check(c.prefix, err)
	v.cursors = append(v.cursors, c)
	return c
}

// landed checks the result of a move.
func (c *cursor) landed(state pebble.IterValidityState) bool {
	if moves := c.view.reader.moves; moves != nil {
		*moves++
	}
	if state != pebble.IterValid {
		c.view.check(c.prefix, c.it.Error())
		return false
	}
	return len(c.key()) == keyBytes[c.prefix[0]] || c.view.check(c.key(), wire.ErrMalformed)
}

// below reports whether the current key is below upper. A nil bound is no bound.
func (c *cursor) below(upper []byte) bool { return upper == nil || bytes.Compare(c.key(), upper) < 0 }

// first moves to the first key in [lower, upper). Pebble gets the far bound of each move as a
// limit, so that it does not walk over the deleted keys of other lists.
func (c *cursor) first(lower, upper []byte) bool {
	return c.view.err == nil && c.landed(c.it.SeekGEWithLimit(lower, upper)) && c.below(upper)
}

func (c *cursor) next(upper []byte) bool {
	return c.view.err == nil && c.landed(c.it.NextWithLimit(upper)) && c.below(upper)
}

// last moves to the last key in [lower, upper).
func (c *cursor) last(lower, upper []byte) bool {
	return c.view.err == nil && c.landed(c.it.SeekLTWithLimit(upper, lower)) && !c.below(lower)
}

func (c *cursor) prev(lower []byte) bool {
	return c.view.err == nil && c.landed(c.it.PrevWithLimit(lower)) && !c.below(lower)
}

// find moves to the first key with a prefix, which may be a whole key.
func (c *cursor) find(prefix []byte) bool { return c.first(prefix, keys.Successor(prefix)) }

func (c *cursor) key() []byte { return c.it.Key() }

func (c *cursor) value() []byte {
	value, err := c.it.ValueAndErr()
	c.view.check(c.key(), err)
	return value
}

// uncountedMark follows the id in the index entry of an attempt with Delivery.Uncounted.
const uncountedMark = 1

func (c *cursor) isUncounted() bool {
	value := c.value()
	return len(value) == idBytes+1 && value[idBytes] == uncountedMark
}

// idValue returns a value that is an id.
func (c *cursor) idValue() (id delivery.ID) {
	if value := c.value(); len(value) == idBytes || c.isUncounted() {
		return delivery.ID(value)
	}
	c.view.check(c.key(), wire.ErrMalformed)
	return id
}

// scan yields the keys in [lower, upper).
func (c *cursor) scan(lower, upper []byte, ascending bool) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if ascending {
			for ok := c.first(lower, upper); ok && yield(c.key()); {
				ok = c.next(upper)
			}
			return
		}
		for ok := c.last(lower, upper); ok && yield(c.key()); {
			ok = c.prev(lower)
		}
	}
}

// under yields the keys with a prefix in ascending order.
func (c *cursor) under(prefix []byte) iter.Seq[[]byte] {
	return c.scan(prefix, keys.Successor(prefix), true)
}

// groups yields a copy of each distinct beginning of n bytes among the keys with a prefix, at the
// cost of one seek each. The loop's body may move the cursor.
func (c *cursor) groups(prefix []byte, n int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for from, end := prefix, keys.Successor(prefix); c.first(from, end); {
			group := bytes.Clone(c.key()[:n])
			from = keys.Successor(group)
			if !yield(group) {
				return
			}
		}
	}
}

// days yields the days from first to last, without those outside the range that the space has.
func (c *cursor) days(first, last uint32, ascending bool) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		if !c.first(c.prefix, nil) {
			return
		}
		first := max(first, binary.BigEndian.Uint32(c.key()[accountEnd:]))
		if !c.last(c.prefix, keys.Successor(c.prefix)) {
			return
		}
		last := min(last, binary.BigEndian.Uint32(c.key()[accountEnd:]))
		for i := range int64(last) - int64(first) + 1 {
			day := last - uint32(i)
			if ascending {
				day = first + uint32(i)
			}
			if !yield(day) {
				return
			}
		}
	}
}

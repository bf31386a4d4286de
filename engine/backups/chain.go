package backups

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"
)

// A chain follows the shipped log from a log index, usually a backup's, to find its end and its first gap.
// Its user takes pages from the pager, and adds their parts in that order. Unlike longestLine, a chain
// remembers only the latest parts.
type chain struct {
	pager
	base  uint64
	end   uint64    // the index up to which the added parts continue base without a gap
	endAt time.Time // the time of the part that ends there; zero if end is base
	last  part      // the added part that reaches furthest, even beyond a gap

	// starts maps the end of each recent part to the index after which the log up to there has no gap.
	starts map[point]uint64
}

// openChain returns an empty chain whose pager begins shortly before the part with the entry after base.
// A part's name begins with its first index, which is unknown, so openChain looks back in growing steps.
func openChain(ctx context.Context, t Target, lineageFolder string, base uint64) (*chain, error) {
	c := &chain{pager: newPager(t, lineageFolder, 0), base: base, end: base, starts: make(map[point]uint64)}
	for back := uint64(64); back < base; back *= 16 {
		probe := newPager(t, lineageFolder, base-back)
		first, err := probe.next(ctx, 1)
		if err != nil {
			return nil, err
		}
		if len(first) > 0 && first[0].after.index <= base {
			c.pager = newPager(t, lineageFolder, base-back)
			break
		}
	}
	return c, nil
}

// readChain returns the chain of all parts after base.
func readChain(ctx context.Context, t Target, lineageFolder string, base uint64) (*chain, error) {
	c, err := openChain(ctx, t, lineageFolder, base)
	for err == nil && !c.isDone {
		var parts []part
		parts, err = c.next(ctx, bulkFiles)
		c.add(parts...)
	}
	return c, err
}

func (c *chain) add(parts ...part) {
	for _, p := range parts {
		maps.DeleteFunc(c.starts, func(end point, _ uint64) bool { return end.index < p.after.index })
		start, follows := c.starts[p.after]
		if !follows {
			start = p.after.index
		}
		if other, exists := c.starts[p.last]; !exists || start < other {
			c.starts[p.last] = start
		}
		if start <= c.base && p.last.index > c.end {
			c.end, c.endAt = p.last.index, p.time
		}
		if byEnd(p, c.last) >= 0 {
			c.last = p
		}
	}
}

// addVerified downloads and verifies the parts, as a restore does, and adds those that are intact.
func (c *chain) addVerified(ctx context.Context, parts []part) error {
	decoder := newDecoder()
	defer decoder.Close()
	isIntact := make([]bool, len(parts))
	err := inParallel(len(parts), func(i int) error {
		p := &fetched{part: parts[i]}
		err := (&Choice{target: c.target}).fetch(ctx, decoder, p)
		isIntact[i] = err == nil && p.damage == nil
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	for i, p := range parts {
		if isIntact[i] {
			c.add(p)
		}
	}
	return err
}

// nextAfterBase returns the pager's next page, without the parts that end at or before base.
func (c *chain) nextAfterBase(ctx context.Context) ([]part, error) {
	parts, err := c.next(ctx, pageFiles)
	return slices.DeleteFunc(parts, func(p part) bool { return p.last.index <= c.base }), err
}

// hasGap reports whether the log certainly lacks the entries after c.end. shipped is an index that was
// in the target before the last page was listed.
func (c *chain) hasGap(shipped uint64) bool {
	return c.end < shipped && (c.isDone || c.last.after.index > c.end)
}

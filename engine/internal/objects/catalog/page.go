package catalog

import (
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// A listing describes a list of objects, whose keys are the prefix, the parents and the sort key.
type listing[T any] struct {
	kind    *record.Kind[T]
	parents []fanout.ID
	keep    func(*T) bool // nil keeps all
}

// maxPageBytes ends a page of large records early.
const maxPageBytes = 1 << 20

// readPage reads one page of a list. from is c.From as it appears in keys.
func readPage[T any, K comparable](s *store, a account.ID, l listing[T], c fanout.Cursor[K], from []byte) (fanout.Page[T], error) {
	descending := c.Descending != c.Back
	lower, upper := l.kind.Range(l.parents...)
	var none K
	if c.From != none && descending {
		upper = slices.Concat(lower, from)
	} else if c.From != none {
		lower = slices.Concat(lower, from, []byte{0})
	}
	page, size := fanout.Page[T]{Done: true}, 0
	err := s.scan(a, lower, upper, descending, func(key, value []byte) (bool, error) {
		item, err := l.kind.Decode(value, s.vault.RecordCipher(a, key))
		if err != nil || l.keep != nil && !l.keep(&item) {
			return true, err
		}
		if len(page.Items) >= max(c.Limit, 1) || size >= maxPageBytes {
			page.Done = false
			return false, nil
		}
		page.Items, size = append(page.Items, item), size+len(value)
		return true, nil
	})
	if c.Back {
		slices.Reverse(page.Items)
	}
	return page, err
}

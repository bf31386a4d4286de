// Package paging reads the limit and the cursor of a list, and bounds the size of a page.
//
// Each API (dialect) chooses the names of the parameters, the text of the errors and the JSON object
// that wraps a page.
package paging

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/harepost/harepost/api/internal/jsonenc"
)

// A Query selects one page of a list that is sorted by a key of type K.
type Query[K any] struct {
	Limit int // at first the default
	From  K   // the page excludes this key; zero for the first page

	MaxLimit    int
	ParseCursor func(string) (K, bool)
}

// The errors of SetLimit. After ErrRange and ErrOverflow, the limit is the nearest allowed one.
var (
	ErrSyntax   = errors.New("the limit is not a whole number")
	ErrRange    = errors.New("the limit is out of range")
	ErrOverflow = errors.New("the limit does not fit into an integer")
)

// SetLimit reads the number of items.
func (q *Query[K]) SetLimit(text string) error {
	n, err := strconv.Atoi(text) // saturates, and then ignores the rest of the text
	if errors.Is(err, strconv.ErrSyntax) || strings.Trim(text[1:], "0123456789") != "" {
		return ErrSyntax
	}
	switch q.Limit = min(max(n, 1), q.MaxLimit); {
	case err != nil:
		return ErrOverflow
	case q.Limit != n:
		return ErrRange
	}
	return nil
}

// SetCursor reads the position, and reports whether it is valid.
func (q *Query[K]) SetCursor(text string) (ok bool) {
	q.From, ok = q.ParseCursor(text)
	return ok
}

// maxPageBytes keeps a page near the memory that is reserved for a large response. The item that
// crosses it is the last one.
const maxPageBytes = 1 << 20

// A Page is the part of a list that one response has.
type Page[T any] struct {
	Data        []jsonenc.Raw
	First, Last *T   // nil if Data is empty
	Cut         bool // items were left for the next page
}

// Fill encodes the view of one item after another, until the page is full. A large page loses the
// items furthest from the cursor: the last ones, or the first ones if the client pages backward.
func Fill[T, V any](items []T, backward bool, view func(*T) V) (p Page[T]) {
	for size := 0; len(p.Data) < len(items) && size < maxPageBytes; {
		i := len(p.Data)
		if backward {
			i = len(items) - 1 - i
		}
		p.Last = &items[i]
		if p.First == nil {
			p.First = p.Last
		}
		item := jsonenc.Append(nil, view(p.Last))
		p.Data, size = append(p.Data, item), size+len(item)
	}
	if backward {
		slices.Reverse(p.Data)
		p.First, p.Last = p.Last, p.First
	}
	p.Cut = len(p.Data) < len(items)
	return p
}

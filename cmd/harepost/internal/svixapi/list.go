package svixapi

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"math"
	"net/url"
	"strconv"
)

// MaxPage is the largest page size.
const MaxPage = 250

// A Page is one page of a list. A short or empty page is not necessarily the last.
type Page[T any] struct {
	Data         []T     `json:"data"`
	Iterator     *string `json:"iterator"` // not nil unless Done
	PrevIterator *string `json:"prevIterator"`
	Done         bool    `json:"done"`
}

// Pages yields the pages of a list until it ends, or until they hold limit items if limit is above
// 0. An error ends the sequence.
func Pages[T any](ctx context.Context, c *Client, path string, filter url.Values, limit int) iter.Seq2[Page[T], error] {
	return func(yield func(Page[T], error) bool) {
		query := url.Values{}
		maps.Copy(query, filter)
		for left := cmp.Or(limit, math.MaxInt); left > 0; {
			query.Set("limit", strconv.Itoa(min(left, MaxPage)))
			var page Page[T]
			err := c.Get(ctx, path+"?"+query.Encode(), &page)
			if err == nil && !page.Done && (page.Iterator == nil || *page.Iterator == "" || *page.Iterator == query.Get("iterator")) {
				err = fmt.Errorf("GET %s: the response neither ends the list nor names its next page", path)
			}
			if !yield(page, err) || err != nil || page.Done {
				return
			}
			left -= len(page.Data)
			query.Set("iterator", *page.Iterator)
		}
	}
}

// All returns every item of a list.
func All[T any](ctx context.Context, c *Client, path string, filter url.Values) ([]T, error) {
	var items []T
	for page, err := range Pages[T](ctx, c, path, filter, 0) {
		if err != nil {
			return nil, err
		}
		items = append(items, page.Data...)
	}
	return items, nil
}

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
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// MaxPage is the largest page size.
const MaxPage = 250

// A Page is one page of a list. A short or empty page is not necessarily the last.
type Page[T any] struct {
	Data         []T      `json:"data"`
	Iterator     *string  `json:"iterator"` // not nil unless Done
	PrevIterator *string  `json:"prevIterator"`
	Done         bool     `json:"done"`
	Scanned      *Scanned `json:"scanned,omitempty"` // only of a search of messages
}

// Scanned says how far a search has looked.
type Scanned struct {
	Messages int64     `json:"messages"`
	Until    time.Time `json:"until"`
}

// A Getter reads a path into out: a [Client], or the session of a command.
type Getter interface {
	Get(ctx context.Context, path string, out any) error
}

// Pages yields the pages of a list until it ends, or until they hold limit items if limit is above
// 0. An error ends the sequence, which can be used once.
func Pages[T any](ctx context.Context, c Getter, path string, filter url.Values, limit int) iter.Seq2[Page[T], error] {
	query, left := url.Values{}, cmp.Or(limit, math.MaxInt)
	maps.Copy(query, filter)
	return apicall.Pages(query.Get("iterator"), func(iterator string) (page Page[T], next *string, err error) {
		query.Set("limit", strconv.Itoa(min(left, MaxPage)))
		if iterator != "" {
			query.Set("iterator", iterator)
		}
		if err := c.Get(ctx, path+"?"+query.Encode(), &page); err != nil || page.Done {
			return page, nil, err
		}
		if page.Iterator == nil || *page.Iterator == "" || *page.Iterator == iterator {
			return page, nil, fmt.Errorf("GET %s: the response neither ends the list nor names its next page", path)
		}
		if left -= len(page.Data); left <= 0 {
			return page, nil, nil
		}
		return page, page.Iterator, nil
	})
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

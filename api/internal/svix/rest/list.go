package rest

import (
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine/fanout"
)

const (
	defaultLimit = 50
	maxLimit     = 250

	// maxPageBytes keeps a page near the memory that LargeResponse reserves. The item that crosses
	// it is the last one.
	maxPageBytes = 1 << 20

	iteratorRule = "must be the iterator or prevIterator of an earlier response"
)

// Cursor reads the parameters limit and iterator of a list that is sorted by id.
func (c *Call) Cursor(p fanout.Prefix, descending bool) fanout.Cursor[fanout.ID] {
	cursor := fanout.Cursor[fanout.ID]{Limit: c.limit(), Descending: descending}
	if text := c.Query("iterator"); text != "" {
		text, cursor.Back = strings.CutPrefix(text, "-")
		c.Backward = cursor.Back
		var ok bool
		if cursor.From, ok = p.Parse(text); !ok {
			c.InvalidQuery("iterator", iteratorRule)
		}
	}
	return cursor
}

// forwardMark precedes an iterator whose name starts with "-", which would otherwise mean "back".
const forwardMark = "~"

// NameCursor is like Cursor for a list that is sorted by name, in ascending order.
func (c *Call) NameCursor() fanout.Cursor[string] {
	cursor := fanout.Cursor[string]{Limit: c.limit()}
	if text := c.Query("iterator"); text != "" {
		text, cursor.Back = strings.CutPrefix(text, "-")
		c.Backward = cursor.Back
		if cursor.From = strings.TrimPrefix(text, forwardMark); !IsName(cursor.From) {
			c.InvalidQuery("iterator", iteratorRule)
		}
	}
	return cursor
}

// Descending reads the parameter order.
func (c *Call) Descending(absent bool) bool {
	switch c.Query("order") {
	case "":
	case "ascending":
		return false
	case "descending":
		return true
	default:
		c.MalformedQuery("order", "must be ascending or descending")
	}
	return absent
}

func (c *Call) limit() int {
	const rule = "must be an integer from 1 to 250"
	text := c.Query("limit")
	if text == "" {
		return defaultLimit
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		c.MalformedQuery("limit", rule)
	} else if n < 1 || n > maxLimit {
		c.InvalidQuery("limit", rule)
	}
	return n
}

// WritePage responds with one page of a list. key returns the id or name that it is sorted by.
// A large page loses the items furthest from the cursor, which the next page then has.
func WritePage[T any](c *Call, page fanout.Page[T], key func(*T) string, appendItem func([]byte, *T) []byte) error {
	if c.Backward {
		page = lastItems(page, appendItem)
	}
	b := []byte(`{"data":[`)
	for i := range page.Items {
		if !c.Backward && len(b) >= maxPageBytes {
			page = fanout.Page[T]{Items: page.Items[:i]}
			break
		}
		if i > 0 {
			b = append(b, ',')
		}
		b = appendItem(b, &page.Items[i])
	}
	var next, previous string
	if n := len(page.Items); n > 0 {
		next, previous = key(&page.Items[n-1]), "-"+key(&page.Items[0])
	}
	if strings.HasPrefix(next, "-") {
		next = forwardMark + next
	}
	b = jsonenc.AppendStringOrNull(append(b, `],"iterator":`...), next)
	b = jsonenc.AppendStringOrNull(append(b, `,"prevIterator":`...), previous)
	b = strconv.AppendBool(append(b, `,"done":`...), page.Done)
	return c.Write(fasthttp.StatusOK, append(b, '}'))
}

// lastItems shortens a page from the front to about maxPageBytes.
func lastItems[T any](page fanout.Page[T], appendItem func([]byte, *T) []byte) fanout.Page[T] {
	var item []byte
	for i, size := len(page.Items)-1, 0; i > 0; i-- {
		item = appendItem(item[:0], &page.Items[i])
		if size += len(item); size >= maxPageBytes {
			return fanout.Page[T]{Items: page.Items[i:]}
		}
	}
	return page
}

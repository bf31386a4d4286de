package rest

import (
	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/jsondec"
)

// MaxItemMembers bounds the members of an item of BatchBody, and so the memory of a batch. An item with more
// gets one more than that, and the handler must refuse it.
const MaxItemMembers = 32

// BatchBody is Body for a request whose field name is a long list of objects. It splits those in the same
// pass, for fields.Field.EachObject. Of more than maxItems, it returns only one more.
func (c *Call) BatchBody(name string, maxItems int) (list fields.Field, items []fields.SplitItem) {
	split := splitList{name: name, maxItems: maxItems}
	c.splitting = &split
	defer func() { c.splitting = nil }()
	list = c.Body().Field(name)
	return list, split.items
}

// A splitList collects the items of the list of BatchBody.
type splitList struct {
	name     string
	maxItems int
	items    []fields.SplitItem
}

// read reads the list.
func (l *splitList) read(r *jsondec.Reader) error {
	l.items = nil // the last of a repeated name counts
	return r.Elements(func() (err error) {
		var item fields.SplitItem
		if r.Peek() == '{' && len(l.items) <= l.maxItems {
			item.Raw, err = r.Span(func() (err error) {
				item.Members, err = readMembers(r, MaxItemMembers, nil)
				return err
			})
		} else {
			item.Raw, err = r.Value()
		}
		if len(l.items) <= l.maxItems {
			l.items = append(l.items, item)
		}
		return err
	})
}

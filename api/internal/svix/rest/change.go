package rest

import (
	"fmt"
	"strings"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/engine/fanout"
)

// KeepID ignores a body's id, with a warning, if it is neither the id nor the uid of the object that
// the request changes. id is zero for a new object.
func (c *Call) KeepID(in *fields.Object, p fanout.Prefix, id fanout.ID, uid string) error {
	if !id.IsZero() {
		c.Warn(in.Field("id").Fixed(p.Format(id), uid))
	}
	return c.Err()
}

// WarnOfMissingUID warns if a PUT leaves an object without the uid that it had, or that its path asks for.
// param names the object in the path.
func (c *Call) WarnOfMissingUID(param string, p fanout.Prefix, oldUID, uid string) {
	ref := c.PathValue(param)
	switch {
	case !c.HTTP.IsPut() || uid != "":
	case oldUID != "":
		c.Warn(fmt.Sprintf("the uid %+q is erased, because a PUT replaces all fields: give uid in the body, or use PATCH", oldUID))
	case !strings.HasPrefix(ref, string(p)):
		c.Warn(fmt.Sprintf("the body has no uid, so the new object does not have %+.100q, and each repeat makes another one: give uid in the body", ref))
	}
}

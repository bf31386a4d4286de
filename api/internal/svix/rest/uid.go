package rest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/harepost/harepost/engine/fanout"
)

// UIDOrPath returns a body's uid. If a PUT has none, it returns the uid in the path's parameter, so that
// a repeated request finds its object. A parameter with one of the prefixes is an id.
func (c *Call) UIDOrPath(uid, param string, prefixes ...fanout.Prefix) string {
	ref := c.PathValue(param)
	isID := slices.ContainsFunc(prefixes, func(p fanout.Prefix) bool { return strings.HasPrefix(ref, string(p)) })
	if uid != "" || isID || !c.HTTP.IsPut() {
		return uid
	}
	if !IsName(ref) {
		c.addViolation(valueError, "is no id, and as a uid it "+NameRule, "path", param)
	}
	return ref
}

// WarnOfErasedUID warns if a PUT has left an object without the uid that it had.
func (c *Call) WarnOfErasedUID(oldUID, uid string) {
	if c.HTTP.IsPut() && oldUID != "" && uid == "" {
		c.Warn(fmt.Sprintf("the uid %+q is erased, because a PUT replaces all fields: give uid in the body, or use PATCH", oldUID))
	}
}

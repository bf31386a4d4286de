package audit

import (
	"slices"
	"time"
)

// A Filter selects entries. A zero field selects all.
type Filter struct {
	Account      uint64
	Since, Until time.Time // Since <= time < Until
	Action       string    // a name or a subject
	Actor        string    // a type, id or name
	Object       string    // a type, id or name, or the id of the object's application
	ObjectApps   []string  // the ids of the applications whose uid or name is Object; they select like Object

	// HideOperator removes the operator's address and tokens, which an account must not learn.
	HideOperator bool
}

// Select applies HideOperator to e, and then reports whether its action, actor and object match.
func (f *Filter) Select(e *Entry) bool {
	if a := &e.Actor; f.HideOperator && (a.Type == AdminToken || a.Type == OperatorToken) {
		a.ID, a.Name, a.Address = "", "", ""
	}
	a, o := f.Actor, f.Object
	return (f.Action == "" || e.Action.Is(f.Action)) &&
		(a == "" || a == string(e.Actor.Type) || a == e.Actor.ID || a == e.Actor.Name) &&
		(o == "" || o == e.Object.Type || o == e.Object.ID || o == e.Object.Name || o == e.App || slices.Contains(f.ObjectApps, e.App))
}

package rest

import (
	"slices"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/engine/fanout"
)

// Shown describes the fields that responses have for one kind of object. A client may write them back,
// also onto another object.
type Shown struct {
	Names []string

	// Doubtful are the names that a person may mistake for settings. Only a copy of a response may have them.
	Doubtful []string

	// Mark is a name that every response has. It marks a copy from which the id and the times were removed.
	Mark string
}

// Accept lets a request have the fields. Its handler checks an id with CheckID.
func (s *Shown) Accept(in *fields.Object) {
	in.AcceptIf(func(name []byte) bool {
		return slices.Contains(s.Names, string(name)) && (!slices.Contains(s.Doubtful, string(name)) || s.IsCopy(in))
	})
}

// IsCopy reports whether a request is a copy of a response.
func (s *Shown) IsCopy(in *fields.Object) bool {
	return in.Peek("id").Given() || HasTimes(in) || in.Peek(s.Mark).Present()
}

// HasTimes reports whether a request has a time that only the server sets, and so comes from a response.
func HasTimes(in *fields.Object) bool {
	return in.Peek("createdAt").Given() || in.Peek("updatedAt").Given()
}

// CheckID records an error if a request tries to choose or change an object's id, which is zero for a new
// object. The id of another object is no such attempt, unless it is all that the request has. aliases
// are the object's other names.
func CheckID(in *fields.Object, p fanout.Prefix, id fanout.ID, aliases ...string) {
	f := in.Peek("id")
	if !f.Given() || string(f.Raw) == `""` { // typed clients send "" for a field that they have not set
		return
	}
	text := f.TextIfAny()
	given, isID := p.Parse(text)
	switch {
	case isID && given == id, text != "" && slices.Contains(aliases, text):
	case p == fanout.MessagePrefix && !isID:
		f.Fail("is chosen by the server: give your own id as eventId")
	case f.IsAlone() && !id.IsZero(), !isID && !HasTimes(in):
		f.Fail("is chosen by the server, and cannot be changed: give your own id as uid")
	}
}

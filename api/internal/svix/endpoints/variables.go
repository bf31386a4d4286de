package endpoints

import (
	"maps"
	"slices"

	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/script"
	"github.com/harepost/harepost/internal/weburl"
)

// The variables that the company has set for a script are write-only for a customer. Code can put them anywhere,
// and so can another variable, so they are kept only beside the company's code, and only as a whole.

func hidesVariables(c *rest.Call, s *script.Script) bool {
	return c.ByCustomer() && s.HasCompanysVariables()
}

// scriptAsSeen returns a copy of an endpoint's script with the values that the caller may see.
func scriptAsSeen(c *rest.Call, e *fanout.Endpoint) script.Script {
	s := scriptOf(e)
	if hidesVariables(c, &s) {
		s.Variables = maps.Clone(s.Variables)
		for name := range s.Variables {
			s.Variables[name] = weburl.Masked
		}
	}
	return s
}

// changeScript returns an endpoint's script after a change of what the caller sees of it.
func changeScript(c *rest.Call, e *fanout.Endpoint, change func(*script.Script)) (script.Script, error) {
	old, seen := scriptOf(e), scriptAsSeen(c, e)
	s := seen
	change(&s)
	keepsVariables := maps.Equal(s.Variables, seen.Variables)
	switch {
	case !keepsVariables && slices.Contains(slices.Collect(maps.Values(s.Variables)), weburl.Masked):
		return s, rest.Invalid("has the mask "+weburl.Masked+": give the real value of every variable, or leave them all as they are", "body", "variables")
	case !keepsVariables && s.HasCompanysVariables() && s.CodeBy != credential.Company:
		return s, rest.Invalid(`would be read by a customer's code: review that code and send it too, or share them with "byCustomer":true`, "body", "variables")
	case keepsVariables && hidesVariables(c, &old) && s.Code != old.Code && s.Code != "":
		return s, rest.Invalid("cannot be changed while the script has the sender's variables: replace or remove them all, or ask the sender", "body", "code")
	case keepsVariables:
		s.Variables = old.Variables
	}
	return s, nil
}

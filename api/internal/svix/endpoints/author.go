package endpoints

import (
	"maps"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/script"
)

// authorJSON shows the author of a script. A request may have the same fields.
type authorJSON struct {
	// Its code or its variables count as a customer's, so a URL that it changes gets none of the sender's credentials. Absent
	// without a script.
	ByCustomer bool `json:"byCustomer" schema:"examples: [true]"`
	// Those of that customer's token that decide what such a URL gets
	Capabilities []string `json:"capabilities,omitzero" schema:"items: {enum: [ManageEndpoint, ViewEndpointSecret]}, maxItems: 2, examples: [[ManageEndpoint]]"`
}

var capabilitiesOf = map[credential.Party][]string{
	credential.CustomerWithoutURL:  {},
	credential.Customer:            {"ManageEndpoint"},
	credential.CustomerWithSecrets: {"ManageEndpoint", "ViewEndpointSecret"},
}

func showAuthor(p credential.Party) *authorJSON {
	return &authorJSON{p != credential.Company, capabilitiesOf[p]}
}

// readAuthor returns a function that sets the authors of a script, which the request has made of old.
//
// Code and variables each have one, because either can choose a URL. A half that is saved unchanged
// gains the caller's rights and loses none. A request can name a lower party than its caller, so that a
// copy from another server, or a client that writes back what it has read, gains nothing.
func readAuthor(c *rest.Call, in *fields.Object) (apply func(old, s *script.Script)) {
	party, byCustomer, listed := c.Party(), in.Field("byCustomer"), in.Field("capabilities")
	isNamed := byCustomer.Bool() || listed.Given()
	var named rest.Grant
	rest.ReadSet(listed, 0, len(rest.Capabilities), func(f fields.Field) string {
		name := f.Text()
		named.Access |= rest.Capabilities[name]
		if rest.Capabilities[name] == 0 {
			f.Fail("is not a capability, such as ManageEndpoint or ViewEndpointSecret")
		}
		return name
	})
	switch {
	case listed.Given() && byCustomer.Given() && !byCustomer.Bool():
		listed.Fail(`are those of a customer: leave them out with "byCustomer":false`)
	case listed.Given():
		party = min(party, named.Party())
	case isNamed:
		party = min(party, credential.Customer)
	}
	return func(old, s *script.Script) {
		set := func(author *credential.Party, isGiven, isSame bool) {
			if isGiven && isSame && (!isNamed || c.ByCustomer()) {
				*author = max(*author, party)
			} else if isGiven || isNamed && !c.ByCustomer() {
				*author = party
			}
		}
		hasCode, hasVariables := in.Has("code"), in.Has("variables")
		set(&s.CodeBy, hasCode, s.Code == old.Code)
		set(&s.VariablesBy, hasVariables, maps.Equal(s.Variables, old.Variables))
		// An empty half has no author of its own, unless a party has just emptied it.
		if len(s.Variables)+len(old.Variables) == 0 && hasCode {
			s.VariablesBy = min(s.CodeBy, max(s.VariablesBy, party))
		} else if s.Code == "" {
			s.CodeBy = s.VariablesBy
		}
	}
}

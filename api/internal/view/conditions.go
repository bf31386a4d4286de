package view

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/nearest"
)

// The bounds of the parameter limit, which counts the conditions of each kind and owner.
const (
	defaultConditions = 20
	maxConditions     = 1000
)

// A ConditionQuery selects the part of the list that a response has.
type ConditionQuery struct {
	Apps [][20]byte

	kind  *condition.Kind
	limit int
}

// Read reads the parameters kind and limit. It reports whether name is one of them.
func (q *ConditionQuery) Read(name, value string) (known bool, err *problem.Problem) {
	switch name {
	case "kind":
		if q.kind = condition.Find(value); q.kind == nil {
			names := jsonenc.Each(condition.Kinds, func(k **condition.Kind) string { return (*k).Name })
			if near := nearest.Names(value, names); len(near) > 0 {
				names = near
			}
			err = problem.Invalid(name, problem.Quote([]byte(value)), "a kind of condition, such as "+strings.Join(names, ", "))
		}
	case "limit":
		if q.limit, _ = strconv.Atoi(value); value != "" && q.limit < 1 || q.limit > maxConditions {
			err = problem.Invalid(name, problem.Quote([]byte(value)), "a whole number, from 1 to "+strconv.Itoa(maxConditions))
		}
	default:
		return false, nil
	}
	return true, err
}

type conditionsJSON struct {
	// The highest severity, whatever kind and limit select; ok if there is no condition, or only customers' notices
	Verdict condition.Severity `json:"verdict" schema:"enum: [error, warning, notice, ok]"`
	// Errors first, customers' notices last, and otherwise the newest first
	Data []condition.View `json:"data"`
	// The kinds that are present
	Kinds []kindJSON `json:"kinds"`
}

type kindJSON struct {
	// See docs/conditions.md; later releases add kinds
	Kind string `json:"kind" schema:"maxLength: 64"`
	// The highest among its conditions
	Severity condition.Severity `json:"severity" schema:"enum: [error, warning, notice]"`
	// The kind in a few words
	Title string `json:"title" schema:"maxLength: 64"`
	// Including those beyond the limit
	Total int `json:"total" schema:"minimum: 1"`
	// How many of the total are customers'
	Customers int `json:"customers" schema:"minimum: 0, maximum: 9007199254740991"`
}

// Respond writes the conditions that the caller may see.
func (q *ConditionQuery) Respond(c *web.Call) error {
	scope := condition.Scope{Operator: c.Caller.IsOperator(), Portal: c.Caller.Kind == web.PortalToken, Account: uint64(c.Account), Apps: q.Apps}
	if q.kind == condition.EndpointsUnrestricted { // only its reporter has more to tell
		scope.Wanted = q.kind
	}
	all := c.Engine.Conditions().List(scope)
	type group struct {
		kind  string
		owner condition.Owner
	}
	v, listed := conditionsJSON{Verdict: all.Verdict()}, make(map[group]int)
	for i := range all.Conditions {
		found := &all.Conditions[i]
		k := found.Kind
		if !slices.ContainsFunc(v.Kinds, func(seen kindJSON) bool { return seen.Kind == k.Name }) {
			v.Kinds = append(v.Kinds, kindJSON{k.Name, found.Severity(), k.Title, all.Totals[k], all.OfCustomers[k]})
		}
		g := group{k.Name, found.Owner()}
		listed[g]++
		if listed[g] <= cmp.Or(q.limit, defaultConditions) && (q.kind == nil || q.kind == k) {
			v.Data = append(v.Data, showCondition(&c.Caller, found.Show(&scope, engine.AccountID(found.Subject.Account).String())))
		}
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, v)
}

// pathInCommand matches the flag with which a command names one URL of a host.
var pathInCommand = regexp.MustCompile(`--path '?/[^\s']*`)

// showCondition returns v without the secrets of URLs that the caller may not see.
func showCondition(to *web.Caller, v condition.View) condition.View {
	for _, text := range []*string{&v.Cause, v.Subject.ID, &v.NextStep.Text, v.NextStep.Command} {
		if text != nil {
			*text = pathInCommand.ReplaceAllStringFunc(to.ShowText(*text, ""), to.ShowURL)
		}
	}
	return v
}

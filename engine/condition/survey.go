package condition

import (
	"slices"
	"time"
)

// MaxPerKind bounds the conditions of one kind in a list, for customers and for the other owners
// apart. The others are only counted.
const MaxPerKind = 10_000

// A Scope selects the conditions that a caller may see, and has asked for.
type Scope struct {
	Operator bool
	Portal   bool       // the caller has an application's token
	Account  uint64     // 0: all accounts, which needs Operator
	Apps     [][20]byte // if set, only these applications of Account
	Wanted   *Kind      // the kind that the caller has asked for, or nil
}

// shows reports whether a scope without applications includes c.
func (s *Scope) shows(c *Condition) bool {
	owner, audience := c.Subject.Account, c.Kind.Audience
	switch {
	case audience == Everyone:
		return true
	case s.Portal:
		return audience == Customer && owner == s.Account
	case s.Operator:
		return s.Account == 0 || owner == 0 || owner == s.Account
	}
	return audience == AllAccounts || audience != OperatorOnly && owner == s.Account
}

// sumsUp reports whether c is only a notice in the scope, and does not count toward its verdict. Some
// customers always have trouble, so that is a warning only in a list that is about them.
func (s *Scope) sumsUp(c *Condition) bool { return c.Owner() == CustomerOwner && len(s.Apps) == 0 }

// A Reporter adds the conditions of one service to a survey. It may be called concurrently, never
// inside a read of the state, and must not scan deliveries. The board drops what the scope may not
// see, so only a reporter with the reach Apps must keep to the survey's applications.
type Reporter func(*Survey) error

// A Survey collects the result of one call of a Reporter.
type Survey struct {
	Account uint64     // the only account to examine, or 0 for all
	Apps    [][20]byte // if set, the only applications of Account to examine
	Wanted  *Kind      // see Scope; a reporter with the reach Server may then do work that is too costly for every list
	Now     time.Time

	groups   map[group][]Condition
	totals   map[group]int
	examined int
}

// A group is the conditions that share one bound, so that customers' cannot displace the company's.
type group struct {
	kind        *Kind
	ofCustomers bool
	isMinor     bool
}

// Add adds a condition.
func (s *Survey) Add(c Condition) {
	if s.groups == nil {
		s.groups, s.totals = make(map[group][]Condition), make(map[group]int)
	}
	g := group{c.Kind, c.Owner() == CustomerOwner, c.IsMinor}
	s.totals[g]++
	list := append(s.groups[g], c)
	if len(list) == 2*MaxPerKind {
		list = first(list)
	}
	s.groups[g] = list
}

// HasApp reports whether the survey covers an application. Without Apps it covers everything.
func (s *Survey) HasApp(app [20]byte) bool { return len(s.Apps) == 0 || slices.Contains(s.Apps, app) }

// Examined counts objects that the reporter has looked at. The board reuses a costly result for a while.
func (s *Survey) Examined(objects int) { s.examined += objects }

// first sorts the conditions of a group, and returns those that a list keeps.
func first(list []Condition) []Condition {
	slices.SortFunc(list, compare)
	return slices.Delete(list, min(len(list), MaxPerKind), len(list))
}

// A List is the conditions in a scope.
type List struct {
	Conditions  []Condition   // errors first, customers' last, and otherwise the newest first
	Totals      map[*Kind]int // including those beyond MaxPerKind
	OfCustomers map[*Kind]int // the customers' part of Totals

	notices map[*Kind]int // the part of Totals that is customers' or minor
}

// Verdict returns the highest severity in the list, or OK. Customers' notices do not count.
func (l *List) Verdict() Severity {
	if len(l.Conditions) == 0 || l.Conditions[0].isSummedUp {
		return OK
	}
	return l.Conditions[0].Severity()
}

// Of returns the conditions of a kind.
func (l *List) Of(k *Kind) []Condition {
	var found []Condition
	for i := range l.Conditions {
		if l.Conditions[i].Kind == k {
			found = append(found, l.Conditions[i])
		}
	}
	return found
}

package condition

import (
	"cmp"
	"strings"
	"time"
)

// A View is a condition as responses and events show it.
type View struct {
	ID       string      `json:"id"`
	Kind     string      `json:"kind"`
	Severity Severity    `json:"severity"`
	Title    string      `json:"title"`
	Subject  subjectView `json:"subject"`
	Since    time.Time   `json:"since"`
	Count    int64       `json:"count"`
	Cause    string      `json:"cause"`
	NextStep stepView    `json:"next_step"`
}

type subjectView struct {
	Type    SubjectType  `json:"type"`
	ID      *string      `json:"id"`
	Node    *string      `json:"node"`
	Account *accountView `json:"account"`
	App     *appView     `json:"application"`
}

type accountView struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

type appView struct {
	ID   string  `json:"id"`
	UID  *string `json:"uid"`
	Name string  `json:"name"`
}

type stepView struct {
	Text    string  `json:"text"`
	Command *string `json:"command"`
}

// Show returns c as the caller of a scope sees it. accountID is the text of the subject's account.
func (c *Condition) Show(scope *Scope, accountID string) View {
	s, command := &c.Subject, c.Command
	if scope.Portal { // a customer has no command line
		command = ""
	} else if scope.Operator && s.Account != 0 && command != "" && c.Kind.Audience != OperatorOnly && !strings.Contains(command, accountID) {
		flags, rest, found := strings.Cut(command, " -- ")
		if command = flags + " --account-id " + accountID; found {
			command += " -- " + rest
		}
	}
	v := View{
		ID: c.ID(), Kind: c.Kind.Name, Severity: c.Kind.Severity, Title: c.Kind.Title, Since: c.Since, Count: c.Count, Cause: c.Cause,
		Subject: subjectView{Type: s.Type, ID: orNull(s.ID), Node: orNull(s.Node)}, NextStep: stepView{c.Kind.Advice, orNull(command)},
	}
	if s.Account != 0 && !scope.Portal {
		v.Subject.Account = &accountView{accountID, s.AccountName}
	}
	if s.App.ID != "" {
		v.Subject.App = &appView{s.App.ID, orNull(s.App.UID), s.App.Name}
	}
	return v
}

// Node returns the node that has the condition, or "".
func (v *View) Node() string { return *cmp.Or(v.Subject.Node, new(string)) }

func orNull(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

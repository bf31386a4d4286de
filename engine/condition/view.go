package condition

import (
	"cmp"
	"strings"
	"time"
)

// A View is a condition as responses and events show it. The comments and tags of its fields are
// copied into the OpenAPI documents.
type View struct {
	// The same for as long as the kind and the subject are
	ID string `json:"id" schema:"maxLength: 25"`
	// See docs/conditions.md; later releases add kinds
	Kind string `json:"kind" schema:"maxLength: 64"`
	// error: the server's own trouble. warning: a receiver's or an account's. notice: a person's choice, or a customer's trouble in a list that is not about chosen applications
	Severity Severity `json:"severity" schema:"enum: [error, warning, notice]"`
	// Whose trouble it is. company: an account's sends, schedules, queues, sources and inboxes. customer: an application's endpoints, consumers and dead letters
	Owner Owner `json:"owner" schema:"enum: [server, company, customer]"`
	// The kind in a few words
	Title string `json:"title" schema:"maxLength: 64"`
	// What it is about
	Subject subjectView `json:"subject"`
	// When it began, or else when the leader first saw it
	Since time.Time `json:"since"`
	// How many things it affects, such as waiting deliveries
	Count int64 `json:"count" schema:"minimum: 1"`
	// A sentence that names the subject
	Cause string `json:"cause" schema:"maxLength: 131072"`
	// If one of the company's receivers has caused several conditions, each has here the id of the condition that describes the failure best
	CauseID string `json:"cause_id,omitzero" schema:"maxLength: 25, examples: [cond_3f9a61c07be2d8459c01]"`
	// What to do
	NextStep stepView `json:"next_step"`
}

type subjectView struct {
	// Such as server, node, destination, endpoint, queue or schedule
	Type SubjectType `json:"type" schema:"maxLength: 32"`
	// As the routes of its type take it
	ID *string `json:"id" schema:"maxLength: 16384"`
	// The node of a cluster that has the condition
	Node *string `json:"node" schema:"maxLength: 255"`
	// Its account; null for an application's token
	Account *accountView `json:"account" schema:"examples: [{id: acc_04t9qm2x7c3e0, name: Shop}]"`
	// Its application
	App *appView `json:"application"`
}

type accountView struct {
	ID   string `json:"id" schema:"maxLength: 17"`     // Its id
	Name string `json:"name" schema:"maxLength: 1024"` // Its name
}

type appView struct {
	ID   string  `json:"id" schema:"maxLength: 31"`      // Its id
	UID  *string `json:"uid" schema:"maxLength: 256"`    // Its uid
	Name string  `json:"name" schema:"maxLength: 65536"` // Its name
}

type stepView struct {
	Text    string  `json:"text" schema:"maxLength: 1024"`     // A sentence
	Command *string `json:"command" schema:"maxLength: 65536"` // A command line; null if there is none, and for an application's token
}

// Show returns c as the caller of a scope sees it. accountID is the text of the subject's account.
func (c *Condition) Show(scope *Scope, accountID string) View {
	s, command, advice := &c.Subject, c.Command, c.adviceFor(scope)
	isOfAccount := s.Account != 0 && c.Kind.Audience != OperatorOnly && c.Kind.Audience != Affected
	if scope.Portal { // a customer has no command line
		command = ""
	} else if scope.Operator && isOfAccount && command != "" && !strings.Contains(command, accountID) {
		flags, rest, found := strings.Cut(command, " -- ")
		command = flags + " --account-id " + accountID
		if found {
			command += " -- " + rest
		}
		advice = strings.Replace(advice, " --destination ", " --account-id "+accountID+" --destination ", 1) // in its own command
	}
	v := View{
		ID: c.ID(), Kind: c.Kind.Name, Severity: c.Severity(), Owner: c.Owner(), Title: c.Kind.Title,
		Since: c.Since, Count: c.Count, Cause: c.Cause, CauseID: c.causeID,
		Subject: subjectView{Type: s.Type, ID: orNull(s.ID), Node: orNull(s.Node)}, NextStep: stepView{advice, orNull(command)},
	}
	if c.Kind.Audience == Affected && !scope.Operator { // the cause may name the operator's hosts
		v.Cause = "The " + string(s.Type) + " " + s.ID + " needs the operator's attention."
		v.NextStep = stepView{Text: "Ask the operator, whose list of conditions has the cause."}
	}
	if c.Kind == StorageFull && !scope.Operator { // the sizes and the flags are the operator's
		v.NextStep.Text = c.Kind.Advice
	}
	if s.Account != 0 && !scope.Portal {
		v.Subject.Account = &accountView{accountID, s.AccountName}
	}
	if s.App.ID != "" {
		v.Subject.App = &appView{s.App.ID, orNull(s.App.UID), s.App.Name}
	}
	return v
}

// CodeBlocked is the Code of a condition whose requests the address guard refuses. No receiver is at fault.
const CodeBlocked = "address_blocked"

func (c *Condition) adviceFor(scope *Scope) string {
	switch {
	case scope.Portal && c.Code == CodeBlocked:
		return "Change the URL: its address must be public."
	case scope.Portal:
		return c.Kind.Advice
	case c.Advice == "" && c.Code == CodeBlocked:
		return "The server may not call this address. Correct the URL, or add the address to the server's --egress-allow; its log has the whole new value. Then replay the failed deliveries."
	}
	return cmp.Or(c.Advice, c.Kind.Advice)
}

// Node returns the node that has the condition, or "".
func (v *View) Node() string { return *cmp.Or(v.Subject.Node, new(string)) }

func orNull(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// A Condition is one thing that is wrong, or that waits for a person.
type Condition struct {
	ID       string `json:"id"`       // stays the same for as long as the kind and the subject do
	Kind     string `json:"kind"`     // such as endpoint_failing; later releases add kinds
	Severity string `json:"severity"` // error, warning or notice
	Owner    string `json:"owner"`    // server, company or customer
	Title    string `json:"title"`    // a few words for the kind
	Subject  struct {
		Type        string           `json:"type"` // such as server, endpoint or queue
		ID          string           `json:"id"`   // may be empty for the server
		Node        string           `json:"node"` // empty unless it is one node's
		Account     *AccountName     `json:"account"`
		Application *ApplicationName `json:"application"`
	} `json:"subject"`
	Since    time.Time `json:"since"`
	Count    int64     `json:"count"`              // of what the kind counts, such as waiting deliveries
	Cause    string    `json:"cause"`              // a sentence that names the subject
	CauseID  string    `json:"cause_id,omitempty"` // the same for the conditions that one receiver has caused: the ID of their root
	NextStep struct {
		Text    string `json:"text"`
		Command string `json:"command"` // empty if the step is outside Harepost
	} `json:"next_step"`
}

// A ConditionList holds the conditions that a caller may see. Verdict and Kinds cover all of them,
// whatever kind and limit were requested.
type ConditionList struct {
	Verdict string      `json:"verdict"` // the highest severity, or ok
	Data    []Condition `json:"data"`    // errors first, customers' notices last, and otherwise the newest first
	Kinds   []struct {
		Kind     string `json:"kind"`
		Severity string `json:"severity"`
		Title    string `json:"title"`
		Total    int    `json:"total"`
	} `json:"kinds"`
}

// ConditionOptions select conditions. By default they select the conditions of the client's account, or
// of the account that ForAccount has named.
type ConditionOptions struct {
	AllAccounts bool   // requires Options.AdminToken
	Kind        string // empty: all kinds
	Limit       int    // of each kind and owner, 1 to 1000; 0: the server's default, 20
}

// Conditions returns what is wrong.
func (c *Client) Conditions(ctx context.Context, o ConditionOptions) (ConditionList, error) {
	q := url.Values{}
	if o.Kind != "" {
		q.Set("kind", o.Kind)
	}
	do := c.doFor(o.AllAccounts, q)
	return decoded[ConditionList](ctx, do, http.MethodGet, "/v1/conditions"+pageQuery(q, o.Limit, ""), nil)
}

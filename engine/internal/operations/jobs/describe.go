package jobs

import (
	"slices"

	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/stored/filters"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
)

// describe returns the audit entry of an action on a job, which it names after its kind.
func describe(action audit.Action, j *job.Job) *audit.Entry {
	e := audit.New(j.Account, action, j.ID.String(), j.Kind.String())
	if sel := j.Messages; sel != nil {
		e.Object.Name, e.App = sel.Kind.String(), fanout.AppPrefix.Format(sel.App)
		if !sel.Endpoint.IsZero() {
			e.Changes.Add("endpoint", "", fanout.EndpointPrefix.Format(sel.Endpoint))
		}
	}
	return e
}

// describeStart returns the audit entry of a new job, with its filter.
func describeStart(j *job.Job) *audit.Entry {
	e := describe(audit.JobStarted, j)
	c, f := &e.Changes, j.Filter
	if sel := j.Messages; sel != nil {
		f.Since, f.Until = sel.Since, sel.Until
		c.Value("event_types", "", sel.EventTypes)
		c.Value("channel", "", sel.Channel)
		c.Value("tag", "", sel.Tag)
		c.Hidden("status", sel.Status != nil)
		c.Hidden("status_code_class", sel.StatusClass != nil)
	}
	for _, field := range filters.All {
		switch text := field.Text(&f); {
		case text == "" || field.Implied:
		case field.Name == "app":
			e.App = text
		case field.Hidden:
			c.Hidden(field.Name, true)
		default:
			c.Add(field.Name, "", text)
		}
	}
	if j.Change != nil {
		describeChange(c, "change.", j.Change, nil)
	}
	return e
}

// describeChange adds the fields of a change, after a prefix. old is the delivery's record, or nil
// for a job. Of a URL it adds only the origin, and of a header only the name.
func describeChange(c *audit.Changes, prefix string, change *amend.Change, old *delivery.Record) {
	from, policy := &change.From, (*delivery.Policy)(nil)
	if old != nil {
		from, policy = &old.Target, &old.Policy
	}
	if change.Target.Host != "" {
		c.Add(prefix+"target", originOf(from), originOf(&change.Target))
	}
	var set []string
	for _, h := range change.SetHeaders {
		set = append(set, h.Name)
	}
	c.Value(prefix+"headers", "", slices.Concat(set, change.RemoveHeaders))
	var all audit.Changes
	accounts.DescribePolicy(&all, "", policy, &change.Policy)
	for _, field := range all {
		if slices.Contains(change.PolicyFields, field.Field) {
			c.Add(prefix+"delivery."+field.Field, field.From, field.To)
		}
	}
	c.Value(prefix+"next_attempt_at", "", change.NextAttemptAt)
	c.Value(prefix+"expires_at", "", change.ExpiresAt)
	if change.SetsExpiry && change.ExpiresAt.IsZero() {
		c.Add(prefix+"expires_at", "", "never")
	}
	c.Value(prefix+"replay", false, change.Replay)
	c.Value(prefix+"keep_retries", false, change.KeepRetries)
}

func originOf(t *delivery.Target) string {
	if t.Host == "" {
		return ""
	}
	return lane.HostName(t).Text
}

package jobs

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/amend"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/internal/audit"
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
	} else if f.Status.Valid() {
		c.Value("status", "", f.Status)
	}
	c.Value("since", time.Time{}, f.Since)
	c.Value("until", time.Time{}, f.Until)
	c.Value("updated_since", time.Time{}, f.UpdatedSince)
	c.Value("failed_since", time.Time{}, f.FailedSince)
	if app := fanout.ID(f.App); !app.IsZero() {
		e.App = fanout.AppPrefix.Format(app)
	}
	if endpoint := fanout.ID(f.Endpoint); !endpoint.IsZero() {
		c.Add("endpoint", "", fanout.EndpointPrefix.Format(endpoint))
	}
	c.Value("event_type", "", f.EventType)
	c.Value("queue", "", f.Queue)
	c.Value("schedule_id", "", f.ScheduleID)
	c.Value("callback_of", "", f.CallbackOf)
	if f.KeyID != 0 {
		c.Add("key_id", "", account.KeyID(f.KeyID).String())
	}
	c.Value("host", "", f.Host)
	c.Value("destination", "", f.Destination)
	c.Value("label", "", f.Label)
	c.Value("cause", "", f.Cause)
	c.Value("response_status", "", f.ResponseStatus)
	c.Hidden("target", f.TargetPrefix != "")
	c.Hidden("target_contains", f.TargetContains != "")
	c.Hidden("idempotency_key", f.IdempotencyKey != "")
	c.Hidden("ordering_key", f.OrderingKey != "")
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
}

func originOf(t *delivery.Target) string {
	if t.Host == "" {
		return ""
	}
	return lane.HostName(t).Text
}

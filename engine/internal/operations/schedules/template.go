package schedules

import (
	"bytes"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/internal/objects/catalog"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A Template is the send that each run of a schedule makes.
type Template struct {
	delivery.Record // without its id, account and times
	Body            []byte
	Flow            destinations.Flow
	Delay           time.Duration // from the planned time to the first attempt
}

// Apply makes a change that has no times, or returns an [*amend.RefusedError].
func (t *Template) Apply(c *amend.Change) error {
	if t.QStash.Group != "" && c.Target.Host != "" {
		return amend.Refuse("it publishes to the URL group %q: change the endpoints of that group", t.QStash.Group)
	}
	return amend.Apply(c, &t.Record, false)
}

// parts are the records of a schedule that a run does not change.
type parts struct {
	send record.ScheduledSend
	body record.Blob
}

func partsOf(id string, s *Settings) parts {
	t := &s.Send
	return parts{body: record.Blob{Data: t.Body}, send: record.ScheduledSend{
		ID: id, Description: s.Description, URL: t.Target.URL, Host: t.Target.Host, Port: t.Target.Port,
		Record: delivery.AppendRecord(nil, &t.Record), DelayMillis: int(t.Delay.Milliseconds()),
		Rate: t.Flow.Rate, Parallelism: t.Flow.Parallelism,
		Quota: t.Flow.Quota.Limit, QuotaSeconds: int(t.Flow.Quota.Period / time.Second),
	}}
}

// haveSameSend reports whether two settings have the same send, whichever key has made it.
func haveSameSend(old, set Settings) bool {
	old.Description, old.Send.KeyID = set.Description, set.Send.KeyID
	a, b := partsOf("", &old), partsOf("", &set)
	return bytes.Equal(record.ScheduledSends.Clear(&a.send), record.ScheduledSends.Clear(&b.send)) && bytes.Equal(a.body.Data, b.body.Data)
}

// readSend returns a schedule's template and description. The caller must hold its lock.
func (s *Service) readSend(k key, withBody bool) (t Template, description string, err error) {
	send, err := catalog.ObjectsOf(s.catalog, record.ScheduledSends).Get(k.account, k.id)
	if err != nil {
		return t, "", err
	}
	in := wire.NewReader(send.Record)
	delivery.ReadRecord(&in, &t.Record)
	if in.Err() != nil {
		return t, "", fmt.Errorf("engine: decode the send of schedule %q: %w", k.id, in.Err())
	}
	t.Delay = time.Duration(send.DelayMillis) * time.Millisecond
	t.Flow = destinations.Flow{Key: t.FlowKey, Rate: send.Rate, Parallelism: send.Parallelism}
	t.Flow.Quota.Limit, t.Flow.Quota.Period = send.Quota, time.Duration(send.QuotaSeconds)*time.Second
	if withBody && t.BodyBytes > 0 {
		var body record.Blob
		body, err = catalog.ObjectsOf(s.catalog, record.ScheduledBodies).Get(k.account, k.id)
		t.Body = body.Data
	}
	return t, send.Description, err
}

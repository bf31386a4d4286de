package coretest

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/seal"
)

// App is the application of the messages that AcceptMessage creates.
var App = fanout.ID{1}

// AcceptMessage stores a message whose payload lasts five days, and returns the records of its
// in-memory deliveries. If box is not nil, it encrypts the payload.
func AcceptMessage(t testing.TB, c *core.Core, a account.ID, box *seal.Box, payload string, endpoints ...fanout.ID) (id delivery.ID, records []delivery.Record) {
	t.Helper()
	id = delivery.MakeID(delivery.Sequence(c.Now()), State(c).Applied())
	m := command.Message{
		Account: a, ID: id, App: App, EventType: "test", ExpiresAt: c.Now().AddDate(0, 0, 5).UnixMilli(),
		Sealed: box != nil, Payload: sealWith(t, box, id, seal.Body, payload),
	}
	for _, endpoint := range endpoints {
		rec := delivery.Record{
			ID: id.ForEndpoint(endpoint), Account: uint64(a), NotBefore: c.Now().UnixMilli(),
			Method: "POST", Target: Target, Policy: delivery.Policy{MaxAttempts: 2},
			BodyBytes: len(payload), Sealed: m.Sealed,
			Message: delivery.MessagePart{ID: id, App: App, Endpoint: endpoint, EventType: m.EventType},
		}
		records, m.Records = append(records, rec), append(m.Records, delivery.AppendRecord(nil, &rec))
	}
	Commit(t, c, command.AppendMessage(nil, &m))
	return id, records
}

// FailAttempt records a failed first attempt of a message's delivery, plans a retry, and returns
// the attempt's id. If box is not nil, it encrypts the response.
func FailAttempt(t testing.TB, c *core.Core, rec *delivery.Record, box *seal.Box, response string) fanout.ID {
	t.Helper()
	at := delivery.Attempt{
		Number: 1, Outcome: delivery.OutcomeRejected, HTTPStatus: 503,
		StartedAt: c.Now(), CreatedAt: c.Now(), NextAttemptAt: c.Now().Add(time.Minute),
		ResponseBody: sealWith(t, box, rec.ID, seal.Response, response),
	}
	Commit(t, c, command.AppendAttempt(nil, &command.Attempt{
		Account: account.ID(rec.Account), ID: rec.ID, Number: 1, Status: delivery.Retrying,
		UpdatedAt: c.Now().UnixMilli(), NextDue: at.NextAttemptAt.UnixMilli(),
		URL: Target.URL, Response: at.ResponseBody,
	}, &at))
	return fanout.AttemptID(rec.ID, &at)
}

func sealWith(t testing.TB, box *seal.Box, id delivery.ID, field byte, plain string) []byte {
	if box == nil {
		return []byte(plain)
	}
	cipher, err := box.Delivery(id)
	if err != nil {
		t.Fatal(err)
	}
	return cipher.Seal(field, []byte(plain))
}

// Verify fails the test if the state is inconsistent.
func Verify(t testing.TB, c *core.Core) {
	t.Helper()
	if report, err := State(c).Verify(); err != nil || len(report.Findings) > 0 {
		t.Errorf("verify the state: %v, %v", report.Findings, err)
	}
}

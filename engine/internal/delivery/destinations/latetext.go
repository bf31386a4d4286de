package destinations

import (
	"fmt"
	"strconv"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

func (s *lateScan) describeLate(l state.Lane, owner *laneOwner, count int64, oldest *finding) *Late {
	s.work += 4 * rowCost
	subject, text := s.subject(l.Account, s.NameOf(l))
	late := &Late{Endpoint: owner.endpoint, App: owner.app, Oldest: "The oldest, " + oldest.ID.String() + ", " + s.describeCause(oldest) + "."}
	late.Condition = condition.Condition{
		Kind: condition.DeliveriesOverdue, Subject: subject, Since: oldest.since, Count: count, Receiver: owner.receiver,
		Cause: text + " has " + phrase.Plural(count, "late delivery", "late deliveries") + ". " + late.Oldest,
	}
	if oldest.cause == keepsFailing {
		late.Condition.Code = oldest.row.Cause()
		late.EventType = oldest.row.Message.EventType
	}
	return late
}

// describeCause returns a predicate, such as "waits for its turn".
func (r *Reporter) describeCause(f *finding) string {
	switch f.cause {
	case keepsFailing:
		return f.row.describeFailures()
	case behindHead, behindFailingHead:
		return f.describeHead()
	case atServerLimit:
		limit, _ := r.describeServerLimit(r.serverTrend())
		return "waits for " + limit
	}
	return causeTexts[f.cause]
}

var causeTexts = map[cause]string{
	isRunning:               "has an attempt that does not end",
	isUnreadable:            "cannot be read",
	atConfiguredParallelism: "waits for the limit on concurrent attempts",
	atConcurrencyLimit:      "waits for the limit on concurrent attempts",
	atConfiguredRate:        "waits for the configured rate limit",
	isThrottled:             "waits for automatic throttling",
	atOpenBreaker:           "waits for the circuit breaker",
	awaitsTurn:              "waits for its turn",
}

func (d *pendingRow) describeFailures() string {
	last := d.Cause()
	if d.LastStatus != 0 {
		last = "HTTP " + strconv.Itoa(d.LastStatus)
	}
	if n := len(d.failures()); n > 1 {
		return fmt.Sprintf("has failed %d times, last with %s", n, last)
	}
	return "has failed with " + last
}

func (f *finding) describeHead() string {
	d := f.row
	text := "waits behind " + f.head.ID.String() + ", which has the same ordering key"
	if d.Queue != "" {
		text = "waits behind " + f.head.ID.String() + ", which is first in the queue " + d.Queue
	}
	if len(d.failures()) > 0 {
		text += " and " + d.describeFailures()
	}
	return text
}

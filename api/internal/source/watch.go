package source

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/engine/condition"
)

// subjectsInterval is the time between two searches for the subject that a filter may have meant.
const subjectsInterval = 10 * time.Second

// A watch finds the messages that a consumer's pulls cannot see: dropped ones, and those with other subjects.
type watch struct {
	stream    jetstream.Stream
	allowLoss bool

	mark, stored mark
	progress     progress
	loggedAt     time.Time

	unread   string // see findUnread
	listedAt time.Time
	found    []finding
}

// loadMark reads the stored mark. accepted is the last message that has a receipt.
func (c *consumer) loadMark(accepted uint64) error {
	w := &c.watch
	data, err := c.refusals.in.inlet.Mark()
	if err == nil && data != nil {
		err = json.Unmarshal(data, &w.stored)
	}
	w.mark, w.progress = w.stored, progress{accepted: accepted, settled: accepted}
	w.mark.Settled = max(w.mark.Settled, accepted)
	return err
}

// inspect renews the findings, and returns the state of the consumer.
func (c *consumer) inspect(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*pullTimeout)
	defer cancel()
	w, now := &c.watch, time.Now()
	s, err := w.stream.Info(ctx)
	if err != nil {
		return nil, c.explain(fmt.Errorf("read the stream: %w", err))
	}
	info, err := c.info(ctx)
	if err != nil {
		return nil, err
	}
	if w.progress.settled > s.State.LastSeq { // the stream was replaced
		w.progress = progress{}
	}
	w.progress.firstHeld, w.progress.isShared = 0, now.Before(c.order.sharedUntil)
	if len(c.held) > 0 {
		w.progress.firstHeld = c.held[0].Sequence.Stream
	}
	if w.mark.advance(s, info, w.progress, now) && now.Sub(w.loggedAt) > logInterval {
		_, text := w.mark.Drops.describe(c.stream)
		w.loggedAt = now
		c.log.Warn("a stream has dropped messages", "detail", "the source "+text)
	}
	c.storeMark(ctx)

	switch own := filtersOf(info); {
	case len(own) == 0 || info.Delivered.Consumer+info.NumPending > 0 || s.State.LastSeq == 0:
		w.unread = ""
	case now.Sub(w.listedAt) > subjectsInterval:
		if w.unread, err = findUnread(ctx, w.stream, s, own); err != nil {
			w.unread = fmt.Sprintf("has never had a message with the subject %s, and cannot list the others: %v", own[0], c.explain(err))
		}
		w.listedAt = now
	}

	w.found = nil
	if ways := waysToLose(&s.Config); ways != "" && !w.allowLoss {
		w.found = append(w.found, finding{kind: condition.SourceLossy, text: fmt.Sprintf("reads the stream %s, which can lose unread messages: it has %s", c.stream, ways)})
	}
	if d := &w.mark.Drops; now.Sub(d.Last) < dropsShownFor {
		count, text := d.describe(c.stream)
		w.found = append(w.found, finding{condition.SourceDropped, d.First, count, text})
	}
	if w.unread != "" {
		w.found = append(w.found, finding{kind: condition.SourceUnmatched, text: w.unread})
	}
	return info, nil
}

// storeMark stores the mark, unless only its time has changed. A failure, as on a full disk or in a
// cluster with an older release, must not stop the source; the next inspection tries again.
func (c *consumer) storeMark(ctx context.Context) {
	w := &c.watch
	w.stored.SettledAt = w.mark.SettledAt
	if w.stored == w.mark {
		return
	}
	data, err := json.Marshal(&w.mark)
	if err == nil && c.refusals.in.inlet.SetMark(ctx, data) == nil {
		w.stored = w.mark
	}
}

// findings implements inspector.
func (c *consumer) findings() []finding { return c.watch.found }

package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/tracing"
)

const (
	// maxPull bounds a batch, and so the duplicates that a killed server leaves to the others.
	maxPull     = 500
	pullTimeout = 5 * time.Second

	// unrecordedDelay is when a refused message returns, if there was no space to record it.
	unrecordedDelay = time.Minute
)

// A consumer is a connection to a JetStream consumer. It implements reader.
//
// A receipt is the stream's creation time and the subject that acknowledges the message.
type consumer struct {
	conn     *nats.Conn
	api      jetstream.Consumer
	refusals storedRefusals

	stream, name, created string
	ackWait               time.Duration
	maxMessages, maxBytes int

	inbox   string
	replies *nats.Subscription
	pulls   int

	// held are the pulled messages that are not settled. Giving some back would change their order.
	held       []*nats.Msg
	heldUntil  time.Time // when the server may give them to another reader
	settled    bool      // none of them is being accepted
	givenBack  int       // since the last pull, which must take all of them again
	progressAt time.Time // when a message was last pulled or settled

	refused  int64 // the last count of refusals
	counted  bool
	warnedAt time.Time
}

// explain adds the server's complaint, such as a missing permission, to an error.
func (c *consumer) explain(err error) error {
	if last := c.conn.LastError(); err != nil && last != nil && !errors.Is(err, last) {
		return fmt.Errorf("%w (%v)", err, last)
	}
	return err
}

func (c *consumer) remove(ctx context.Context, receipts [][]byte) error {
	var subjects []string
	for _, receipt := range receipts {
		subject, ours := strings.CutPrefix(string(receipt), c.created+" ")
		if ours && strings.Contains(subject, "."+c.stream+"."+c.name+".") {
			subjects = append(subjects, subject)
		}
	}
	return c.acknowledge(ctx, subjects)
}

// acknowledge returns when the server has confirmed the last acknowledgement. It handles them in order.
func (c *consumer) acknowledge(ctx context.Context, subjects []string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	for i := 0; i < len(subjects) && err == nil; i++ {
		if i < len(subjects)-1 {
			err = c.conn.Publish(subjects[i], []byte("+ACK"))
		} else {
			_, err = c.conn.RequestWithContext(ctx, subjects[i], []byte("+ACK"))
		}
	}
	if err != nil {
		return c.explain(fmt.Errorf("acknowledge: %w", err))
	}
	return nil
}

func (c *consumer) read(ctx context.Context, limit int) (batch []item, more bool, err error) {
	if more, c.settled = true, false; time.Now().After(c.heldUntil) {
		c.held = nil
	}
	if len(c.held) == 0 {
		c.progressAt = time.Now()
		c.heldUntil = c.progressAt.Add(c.ackWait * 3 / 4)
		if more, err = c.pull(ctx, min(max(limit, c.givenBack), c.maxMessages)); err != nil {
			return nil, false, c.explain(fmt.Errorf("pull: %w", err))
		}
	}
	more = more || len(c.held) > limit
	for _, m := range c.held[:min(len(c.held), limit)] {
		meta, err := m.Metadata()
		if err != nil {
			return nil, false, fmt.Errorf("pull: %w", err)
		}
		// The message's time tells it from one of an earlier stream with that name, which may have been
		// replaced between two pulls.
		it := readEnvelope(m.Data, fmt.Sprintf("%s/%d/%d", c.stream, meta.Sequence.Stream, meta.Timestamp.UnixNano()))
		// The names of NATS's headers are case-sensitive, and Go's propagator for HTTP capitalizes them.
		it.traceparent = cmp.Or(it.traceparent, m.Header.Get(tracing.Header), m.Header.Get("Traceparent"))
		it.storedAt = meta.Timestamp
		it.position, it.age, it.receipt = meta.Sequence.Stream, time.Since(meta.Timestamp), []byte(c.created+" "+m.Reply)
		batch = append(batch, it)
	}
	return batch, more, nil
}

// pull adds the messages that are ready to held. The library's Fetch can bound their number or their
// size, but not both, so this makes JetStream's request itself.
func (c *consumer) pull(ctx context.Context, limit int) (more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	c.pulls, c.givenBack = c.pulls+1, 0
	reply := c.inbox + "." + strconv.Itoa(c.pulls)
	request := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":true}`, limit, c.maxBytes)
	if err := c.conn.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+c.stream+"."+c.name, reply, request); err != nil {
		return false, err
	}
	for len(c.held) < limit {
		m, err := c.replies.NextMsgWithContext(ctx)
		if err != nil {
			return false, err
		}
		status, text := m.Header.Get("Status"), m.Header.Get("Description")
		switch {
		case m.Reply != "":
			c.held = append(c.held, m)
		case m.Subject != reply: // the end of an earlier pull
		case status == "404", status == "408", strings.Contains(text, "MaxAckPending"):
			return false, nil
		case len(c.held) > 0:
			return true, nil
		default:
			return false, fmt.Errorf("the server responds with %s %s", status, text)
		}
	}
	return true, nil
}

func (c *consumer) settle(ctx context.Context, batch []item) error {
	var done []string
	var kept []*nats.Msg
	for i := range batch {
		it, m := &batch[i], c.held[i]
		var err error
		if it.outcome == refused {
			err, c.counted = c.refusals.record(ctx, it, m.Data), false
		}
		switch {
		case it.outcome == left:
			kept = append(kept, m)
		case err == nil:
			done = append(done, m.Reply)
		case errors.Is(err, engine.ErrNotLeader), errors.Is(err, engine.ErrUnknown):
			return err
		default: // the stream keeps it
			if time.Since(c.warnedAt) > logInterval {
				c.warnedAt = time.Now()
				c.refusals.in.call.Log.Warn("a refused message cannot be recorded, so it stays in its stream", "source", c.refusals.in.source, "id", it.position, "error", err)
			}
			if err := m.NakWithDelay(unrecordedDelay); err != nil {
				return err
			}
		}
	}
	if len(kept) < len(batch) {
		c.progressAt = time.Now()
	}
	c.held, c.settled = append(kept, c.held[len(batch):]...), true
	return cmp.Or(c.acknowledge(ctx, done), c.keepHeld())
}

// keepHeld extends the time for the held messages. A server that accepts none gives them back instead,
// so that the others can.
func (c *consumer) keepHeld() (err error) {
	switch now := time.Now(); {
	case now.After(c.heldUntil):
	case now.Sub(c.progressAt) > c.ackWait/2:
		return c.giveBack()
	case c.heldUntil.Sub(now) < c.ackWait/2:
		c.heldUntil = now.Add(c.ackWait * 3 / 4)
		for _, m := range c.held {
			err = cmp.Or(err, m.InProgress())
		}
	}
	return err
}

func (c *consumer) giveBack() (err error) {
	for _, m := range c.held {
		err = cmp.Or(err, m.Nak())
	}
	c.held, c.givenBack = nil, len(c.held)
	return err
}

func (c *consumer) count(ctx context.Context, changed bool) (pending, refused int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	info, err := c.api.Info(ctx)
	if err != nil {
		return 0, 0, c.explain(fmt.Errorf("read the consumer: %w", err))
	}
	if changed || !c.counted {
		if c.refused, err = c.refusals.count(); err != nil {
			return 0, 0, err
		}
		c.counted = true
	}
	return int64(info.NumPending) + int64(info.NumAckPending), c.refused, nil
}

// close gives back the held messages, which would otherwise return after the consumer's ack wait. It
// keeps them if some may be accepted, so that the next session can acknowledge those.
func (c *consumer) close() {
	if time.Now().Before(c.heldUntil) && c.settled {
		_ = c.giveBack() // the connection may be lost
	}
	c.conn.Close()
}

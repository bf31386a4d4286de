package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/tracing"
	"github.com/harepost/harepost/internal/wake"
)

const (
	// maxPull bounds a batch, and so the duplicates that a killed server leaves to the others.
	maxPull     = 500
	pullTimeout = 5 * time.Second
	// maxSilence is how long a pull waits for a response before it looks for the reason.
	maxSilence = 250 * time.Millisecond

	// maxOpenPull bounds the wait for a message. A stop waits that long, so that no message goes to a closed connection.
	maxOpenPull = time.Second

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
	log      *slog.Logger

	stream, name, created string
	pullSubject           string
	ackWait, maxAckWait   time.Duration // they differ with a backoff
	maxWait               time.Duration // of a pull
	maxMessages, maxBytes int           // of a pull
	maxAckPending         int

	inbox     string
	replies   *nats.Subscription
	pulls     int
	isEmpty   bool      // an open pull has just ended without a message, so the next read needs no pull
	fullSince time.Time // since when max_ack_pending has left each pull empty, or zero

	held       []pulled  // not settled, in the stream's order
	heldUntil  time.Time // when the server may give them to another reader
	settled    bool      // none of them is being accepted
	progressAt time.Time // when a message was last pulled or settled

	parked  map[uint64]bool // refused messages that could not be recorded, until they return
	returns int             // counts the repeated messages that were neither held nor parked
	order   order
	watch   watch

	refused  int64 // the last count of refusals
	counted  bool
	warnedAt time.Time
}

// A pulled is a message with its numbers.
type pulled struct {
	*nats.Msg
	*nats.MsgMetadata
}

func (c *consumer) info(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	info, err := c.api.Info(ctx)
	if err != nil {
		return nil, c.explain(fmt.Errorf("read the consumer: %w", err))
	}
	return info, c.adopt(info)
}

// adopt takes the consumer's settings, which can change at any time, and checks that it cannot drop a message.
func (c *consumer) adopt(info *jetstream.ConsumerInfo) error {
	config := &info.Config
	switch {
	case config.AckPolicy != jetstream.AckExplicitPolicy || config.MaxDeliver > 0 || config.HeadersOnly:
		return fmt.Errorf("the consumer %s could lose messages: give it explicit acknowledgements, whole messages and no max_deliver, or name a new consumer", c.name)
	case info.Paused:
		return fmt.Errorf("the consumer %s is paused: resume it with `nats consumer resume`", c.name)
	}
	if c.maxAckPending = config.MaxAckPending; c.maxAckPending <= 0 {
		c.maxAckPending = math.MaxInt
	}
	c.ackWait, c.maxAckWait = config.AckWait, slices.Max(append(config.BackOff, config.AckWait))
	c.maxWait = min(cmp.Or(config.MaxRequestExpires, maxOpenPull), maxOpenPull, c.ackWait/10)
	c.maxMessages = min(cmp.Or(config.MaxRequestBatch, maxPull), maxPull, c.maxAckPending)
	c.maxBytes = cmp.Or(config.MaxRequestMaxBytes, maxBatchBytes+int(c.conn.MaxPayload()))
	return nil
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
	var accepted uint64
	for _, receipt := range receipts {
		subject, ours := strings.CutPrefix(string(receipt), c.created+" ")
		if ours && strings.Contains(subject, "."+c.stream+"."+c.name+".") {
			subjects = append(subjects, subject)
			if meta, err := (&nats.Msg{Reply: subject, Sub: c.replies}).Metadata(); err == nil {
				accepted = max(accepted, meta.Sequence.Stream)
			}
		}
	}
	if err := cmp.Or(c.acknowledge(ctx, "+ACK", subjects), c.loadMark(accepted)); err != nil {
		return err
	}
	_, err := c.inspect(ctx) // before a pull passes the dropped messages
	return err
}

// acknowledge sends +ACK or -NAK, and returns when the server has confirmed the last. It handles them in order.
func (c *consumer) acknowledge(ctx context.Context, verb string, subjects []string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	for i := 0; i < len(subjects) && err == nil; i++ {
		if i < len(subjects)-1 {
			err = c.conn.Publish(subjects[i], []byte(verb))
		} else {
			_, err = c.conn.RequestWithContext(ctx, subjects[i], []byte(verb))
		}
	}
	if err != nil {
		return c.explain(fmt.Errorf("acknowledge: %w", err))
	}
	return nil
}

func (c *consumer) read(ctx context.Context, limit int) (batch []item, more bool, err error) {
	if len(c.held) > 0 && time.Now().After(c.heldUntil) {
		c.held = nil
		c.order.doubt()
	}
	more, c.isEmpty = !c.isEmpty, false
	if more && len(c.held) == 0 && c.order.doubtSince.IsZero() {
		if more, err = c.pull(ctx, limit, 0); err != nil {
			return nil, false, err
		}
	}
	ready, err := c.inOrder(ctx)
	if err != nil {
		return nil, false, err
	}
	ready, c.settled = min(ready, limit, maxPull), false
	more = more || len(c.held) > ready
	if ready == 0 && !c.order.doubtSince.IsZero() {
		_ = wake.After(ctx, minRetry) // the held messages would expire during a long poll
		return nil, true, nil
	}
	for _, m := range c.held[:ready] {
		meta := m.MsgMetadata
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

// await implements announcer. It asks for one message, because the server ends a pull early only when it is full.
func (c *consumer) await(ctx context.Context, wait time.Duration) (arrived bool, err error) {
	if len(c.held) > 0 || !c.order.doubtSince.IsZero() || !c.fullSince.IsZero() {
		return false, nil
	}
	return c.pull(ctx, 1, min(wait, c.maxWait))
}

// pull adds the messages that are ready, or that arrive within wait, to held. The library's Fetch can bound
// their number or their size, but not both, so this makes JetStream's request itself.
func (c *consumer) pull(ctx context.Context, limit int, wait time.Duration) (more bool, err error) {
	defer func() {
		if err != nil {
			err = c.explain(fmt.Errorf("pull: %w", err))
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	c.pulls++
	if len(c.held) == 0 {
		c.progressAt = time.Now()
		c.heldUntil = c.progressAt.Add(c.ackWait * 3 / 4)
	}
	// The server does not end a pull that asks for more than max_ack_pending allows.
	limit = max(min(limit, c.maxMessages, c.maxAckPending-len(c.held)-len(c.parked)), 1)
	reply := c.inbox + "." + strconv.Itoa(c.pulls)
	request := fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":%t,"expires":%d}`, limit, c.maxBytes, wait == 0, wait)
	if err := c.conn.PublishRequest(c.pullSubject, reply, request); err != nil {
		return false, err
	}
	for got := 0; got < limit; {
		m, err := c.replies.NextMsg(wait + maxSilence)
		if errors.Is(err, nats.ErrTimeout) {
			if wait > 0 { // NATS drops a pull without a response if a message arrives just as it expires
				return false, nil
			}
			if ended, err := c.endStuckPull(ctx); ended || err != nil {
				return got > 0, err
			}
			continue
		} else if err != nil {
			return false, err
		}
		c.fullSince = time.Time{}
		status, text := m.Header.Get("Status"), m.Header.Get("Description")
		switch {
		case m.Reply != "":
			if err := c.hold(m); err != nil {
				return false, err
			}
			got++
		case m.Subject != reply: // the end of an earlier pull
		case wait > 0: // the next read reports any trouble that lasts
			c.isEmpty = status == "408"
			return false, nil
		case status == "404", status == "408", strings.Contains(text, "MaxAckPending"):
			return false, nil
		case got > 0:
			return true, nil
		default:
			return false, fmt.Errorf("the server responds with %s %s", status, text)
		}
	}
	return true, nil
}

// endStuckPull ends a silent pull if the server has nothing to deliver, or must wait for acknowledgements.
func (c *consumer) endStuckPull(ctx context.Context) (ended bool, err error) {
	info, err := c.info(ctx)
	if err != nil {
		return false, err
	}
	isFull := info.NumAckPending >= c.maxAckPending
	if arrived, _, err := c.replies.Pending(); err != nil || arrived > 0 || !isFull && info.NumPending > 0 {
		return false, err
	}
	if isFull && c.fullSince.IsZero() {
		c.fullSince = time.Now()
	}
	return true, cmp.Or(c.replies.Unsubscribe(), c.subscribe())
}

// subscribe opens a new inbox. The server forgets the pulls of an inbox that is closed.
func (c *consumer) subscribe() (err error) {
	c.inbox = c.conn.NewInbox()
	if c.replies, err = c.conn.SubscribeSync(c.inbox + ".*"); err != nil {
		return err
	}
	return c.replies.SetPendingLimits(-1, -1) // each pull is bounded
}

// hold adds a message to held, or replaces its earlier delivery.
func (c *consumer) hold(m *nats.Msg) error {
	meta, err := m.Metadata()
	if err != nil {
		return err
	}
	c.order.delivered(meta.Sequence.Consumer)
	position := meta.Sequence.Stream
	i, isHeld := slices.BinarySearchFunc(c.held, position, func(p pulled, position uint64) int { return cmp.Compare(p.Sequence.Stream, position) })
	if isHeld {
		c.held[i] = pulled{m, meta}
		return nil
	}
	if meta.NumDelivered > 1 && !c.parked[position] {
		c.returns++
	}
	delete(c.parked, position)
	c.held = slices.Insert(c.held, i, pulled{m, meta})
	return nil
}

func (c *consumer) settle(ctx context.Context, batch []item) error {
	var done []string
	var kept []pulled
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
			if p := &c.watch.progress; it.position > p.settled {
				p.settled, p.settledAt = it.position, it.storedAt
			}
		case errors.Is(err, engine.ErrNotLeader), errors.Is(err, engine.ErrUnknown):
			return err
		default: // the stream keeps it
			if time.Since(c.warnedAt) > logInterval {
				c.warnedAt = time.Now()
				c.log.Warn("a refused message cannot be recorded, so it stays in its stream", "id", it.position, "error", err)
			}
			c.parked[it.position] = true
			if err := m.NakWithDelay(unrecordedDelay); err != nil {
				return err
			}
		}
	}
	if len(kept) < len(batch) {
		c.progressAt = time.Now()
	}
	c.held, c.settled = append(kept, c.held[len(batch):]...), true
	return cmp.Or(c.acknowledge(ctx, "+ACK", done), c.keepHeld(ctx))
}

// keepHeld extends the time for the held messages. A server that accepts none gives them back instead,
// so that the others can.
func (c *consumer) keepHeld(ctx context.Context) (err error) {
	switch now := time.Now(); {
	case len(c.held) == 0, now.After(c.heldUntil):
	case now.Sub(c.progressAt) > c.ackWait/2:
		return c.giveBack(ctx)
	case c.heldUntil.Sub(now) < c.ackWait/2:
		c.heldUntil = now.Add(c.ackWait * 3 / 4)
		for _, m := range c.held {
			err = cmp.Or(err, m.InProgress())
		}
	}
	return err
}

func (c *consumer) giveBack(ctx context.Context) error {
	var subjects []string
	for _, m := range c.held {
		subjects = append(subjects, m.Reply)
	}
	c.held = nil
	c.order.doubt()
	return c.acknowledge(ctx, "-NAK", subjects)
}

func (c *consumer) count(ctx context.Context, changed bool) (pending, refused int64, err error) {
	info, err := c.inspect(ctx)
	if err != nil {
		return 0, 0, err
	}
	c.isEmpty = false // an open pull also ends empty if max_ack_pending is reached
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
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.giveBack(ctx) // the connection may be lost
	}
	c.conn.Close()
}

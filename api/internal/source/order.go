package source

import (
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/internal/phrase"
)

const (
	// maxHeld bounds the messages that are collected to be sorted.
	maxHeld = 10 * maxPull
	// sharedFor is how long a consumer counts as shared after another reader's last delivery.
	sharedFor = time.Minute
)

// An order keeps a consumer's only reader in the order of the stream.
//
// JetStream delivers new messages while earlier ones are unacknowledged, and repeats those after the
// ack wait, in any order. A crash leaves such messages, as do a former leader's last pull and a lost
// delivery. So a reader that starts, gives messages back or misses a delivery is in doubt: it accepts
// nothing until it holds every unacknowledged message, and then sorts them.
//
// It cannot call for them sooner, because another server may be accepting them. Once it sees another
// acknowledge messages, the consumer is shared and has no order.
type order struct {
	delivery    uint64    // the consumer's number of the last known delivery
	doubtSince  time.Time // zero unless an earlier message may be elsewhere
	sharedUntil time.Time

	// These describe the present doubt.
	away     int // the unacknowledged messages that are elsewhere
	falls    int // how often away has fallen without a return
	probedAt time.Time
}

// doubt notes that messages may be unacknowledged elsewhere.
func (o *order) doubt() {
	switch now := time.Now(); {
	case now.Before(o.sharedUntil):
	case o.doubtSince.IsZero():
		*o = order{delivery: o.delivery, doubtSince: now}
	}
}

// delivered notes the consumer's number of a delivery to this reader.
func (o *order) delivered(n uint64) {
	if n != o.delivery+1 {
		o.doubt()
		if o.doubtSince.IsZero() {
			o.sharedUntil = time.Now().Add(sharedFor)
		}
	}
	o.delivery = n
}

// inOrder returns how many of the held messages have no earlier one elsewhere.
func (c *consumer) inOrder(ctx context.Context) (int, error) {
	for o := &c.order; !o.doubtSince.IsZero(); {
		info, err := c.info(ctx)
		if err != nil {
			return 0, err
		}
		away := info.NumAckPending - len(c.held) - len(c.parked)
		if away < o.away {
			o.falls++
		}
		o.away, c.progressAt = away, time.Now()
		switch {
		case away <= 0 && info.Delivered.Consumer >= o.delivery: // the numbers of a NATS cluster can lag
			o.doubtSince, o.delivery = (time.Time{}), info.Delivered.Consumer
			if away < 0 {
				clear(c.parked) // some are gone
			}
			continue
		// The consumer is shared if another reader acknowledges messages, or if the missing messages have
		// not returned within two ack waits and a pull.
		case o.falls > 1, len(c.held) >= maxHeld, time.Since(o.doubtSince) > 2*c.maxAckWait+pullTimeout: // one fall can be a former leader's
			o.doubtSince, o.sharedUntil = time.Time{}, time.Now().Add(sharedFor)
			c.log.Info("another reader has messages of a source's consumer, so they are not accepted in order")
			continue
		case len(c.held) > 0 && c.held[0].NumDelivered == 1 && c.held[0].Sequence.Consumer == info.AckFloor.Consumer+1:
			return 1, nil // or two readers would wait for each other
		case time.Since(o.probedAt) < c.ackWait/20:
			return 0, nil
		}
		if returned, err := c.probe(ctx); err != nil || !returned {
			return 0, err
		}
	}
	return len(c.held), nil
}

// probe pulls one message. Repeated messages come first, so if it is one, probe pulls the others too.
func (c *consumer) probe(ctx context.Context) (returned bool, err error) {
	o, before := &c.order, c.returns
	if _, err = c.pull(ctx, 1, 0); err == nil && c.returns > before && o.away > 1 {
		_, err = c.pull(ctx, o.away-1, 0)
	}
	o.away -= c.returns - before
	if c.returns == before {
		o.probedAt = time.Now()
	}
	return c.returns > before, err
}

// obstacle implements obstructed. It leaves out the short waits of readers that share a consumer.
func (c *consumer) obstacle() *item {
	if age := time.Since(c.order.doubtSince); !c.order.doubtSince.IsZero() && age > time.Second {
		return &item{age: age, reason: fmt.Sprintf("to keep the order, it waits for %s to return after the consumer's ack_wait of %v",
			phrase.Plural(int64(max(c.order.away, 1)), "unacknowledged message", "unacknowledged messages"), c.ackWait)}
	}
	if age := time.Since(c.fullSince); !c.fullSince.IsZero() && age > time.Second {
		return &item{age: age, reason: fmt.Sprintf("the consumer has reached its max_ack_pending of %d: raise it, or retry or purge the refused requests", c.maxAckPending)}
	}
	return nil
}

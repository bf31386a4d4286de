package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// maxPollBytes is added to the limit of a poll's response. A page has at least one message, which an
// inbox may have received with 25 MB, and whose JSON may be six times as long.
const maxPollBytes = 256 << 20

// PollOptions configure a poll. The zero value is valid.
type PollOptions struct {
	Limit int           // messages, 1 to 1000; default 50
	Wait  time.Duration // for a first message, up to 30 s; it extends the client's timeout

	// Lease is how long the consumer's further polls are empty, unless it confirms the last message
	// first. After that, the messages come again. Default 5 minutes, maximum one hour.
	Lease time.Duration
}

// A PollPage has the next messages of a consumer.
type PollPage struct {
	Data   []PolledMessage `json:"data"`   // in the order of acceptance
	Done   bool            `json:"done"`   // no later message can be read now
	Leased bool            `json:"leased"` // it is empty because of the lease of an earlier page
	Missed int64           `json:"missed"` // unread messages before it that retention has dropped
}

// A PolledMessage is a message of a polling endpoint. If its body is no JSON object, Payload has it
// in the string "raw".
type PolledMessage struct {
	Message
	Offset  int64             `json:"offset"`  // for CommitOffset; offsets ascend with gaps
	Headers map[string]string `json:"headers"` // that an inbox has received
	Expired bool              `json:"expired"` // its payload has expired or was expunged
}

// PollToken returns the token of a polling endpoint. As the API key of [New], it allows only
// [Client.Poll] and [Client.CommitOffset] for that endpoint.
func (c *Client) PollToken(ctx context.Context, app, endpoint string) (string, error) {
	out, err := decoded[struct{ Token string }](ctx, c.doFanOut, http.MethodGet, fanOutPath("/auth/app/%s/poller/%s/token", app, endpoint), nil)
	return out.Token, err
}

var errNoConsumer = errors.New("client: the consumer's name is empty: choose one, such as worker")

func consumerPath(app, endpoint, consumer string) string {
	return fanOutPath("/app/%s/polling-endpoint/%s/consumer/%s", app, endpoint, consumer)
}

// Poll returns the messages of a polling endpoint that a consumer has not confirmed. A consumer is any
// name. Each has its own position, and starts at the oldest message. Process the messages, and then
// confirm them with [Client.CommitOffset].
func (c *Client) Poll(ctx context.Context, app, endpoint, consumer string, o PollOptions) (PollPage, error) {
	if consumer == "" { // the request would go to the path that lists the consumers
		return PollPage{}, errNoConsumer
	}
	path, q := consumerPath(app, endpoint, consumer), url.Values{}
	for name, n := range map[string]int64{
		"limit": int64(o.Limit), "wait_ms": roundUp(o.Wait, time.Millisecond), "lease_duration_ms": roundUp(o.Lease, time.Millisecond),
	} {
		if n != 0 {
			q.Set(name, strconv.FormatInt(n, 10))
		}
	}
	if len(q) > 0 {
		path += "?" + q.Encode()
	}
	waiting := *c
	if c.http.Timeout > 0 {
		waiting.http.Timeout += max(o.Wait, 0)
	}
	var page PollPage
	k := c.fanOutCall(http.MethodGet, path, nil, &page)
	k.moreBytes = maxPollBytes
	err := waiting.roundTrip(ctx, k)
	return page, err
}

// CommitOffset durably confirms a consumer's messages up to the one with an offset. Repeating it
// changes nothing. It returns ErrInvalid if no message has the offset, as after a restore: poll again.
func (c *Client) CommitOffset(ctx context.Context, app, endpoint, consumer string, offset int64) error {
	if consumer == "" {
		return errNoConsumer
	}
	k := c.fanOutCall(http.MethodPost, consumerPath(app, endpoint, consumer)+"/commit", map[string]int64{"offset": offset}, nil)
	k.retryable = true
	return c.roundTrip(ctx, k)
}

package messages

import (
	"cmp"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/internal/fanout"
)

// maxRecoverRange has five spare minutes, so that a client can ask for exactly 14 days ago.
const maxRecoverRange = 14*day + 5*time.Minute

func resend(c *rest.Call) error {
	m, err := findMessage(c, false)
	if err != nil {
		return err
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	if err := c.Engine.Messages().Resend(c.Context, c.Account, c.App.ID, m.ID, e.ID); err != nil {
		return err
	}
	return c.Write(fasthttp.StatusAccepted, []byte("{}"))
}

// recoverFailed starts to resend the messages that have failed at an endpoint.
func recoverFailed(c *rest.Call) error {
	in := c.Body()
	since, until := in.Field("since").Required().Time(), cmp.Or(in.Field("until").Time(), afterNow(c))
	if err := c.Err(); err != nil {
		return err
	}
	if until.Sub(since) > maxRecoverRange {
		return rest.Invalid("must be at most 14 days before until, which defaults to now", "body", "since")
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	task, err := c.Engine.Messages().Recover(c.Context, c.Account, c.App.ID, e.ID, since, until)
	if err != nil {
		return err
	}
	b := rest.AppendID([]byte(`{"id":`), fanout.TaskPrefix, task)
	b = rest.AppendTime(append(b, `,"status":"running","task":"endpoint.recover","updatedAt":`...), c.Now)
	return c.Write(fasthttp.StatusAccepted, append(b, '}'))
}

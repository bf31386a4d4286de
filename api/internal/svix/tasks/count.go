package tasks

import (
	"encoding/hex"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
)

// readDryRun reads whether a request only counts, and from where.
func readDryRun(c *rest.Call) (isDry bool, from delivery.ID) {
	// A mistyped dry run must not start a task.
	if isDry = c.QueryBool("dry_run", false); isDry != rest.IsDryRun(c.Call) {
		c.MalformedQuery("dry_run", "must be true or false")
	}
	if text := c.Query("iterator"); text != "" {
		position, err := hex.DecodeString(text)
		if copy(from[:], position); err != nil || len(position) != len(from) || !isDry {
			c.InvalidQuery("iterator", "must be the iterator of an earlier dry run, and needs dry_run=true")
		}
	}
	return isDry, from
}

type countJSON struct {
	Count    int       `json:"count"`
	Expired  int       `json:"expired"`
	Exact    bool      `json:"exact"`
	Iterator *string   `json:"iterator"`
	Until    rest.Time `json:"until"`
}

// count responds with the size of one part of a selection.
func count(c *rest.Call, sel fanout.Selection, from delivery.ID) error {
	c.Reads, c.ResponseStored = true, true
	n, err := c.Engine.Tasks().Count(c.Account, sel, from)
	if err != nil {
		return err
	}
	exact, until := n.Next.IsZero(), time.Time{}
	if !exact {
		until = n.Next.Time()
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, countJSON{n.Sendable, n.Expired, exact, jsonenc.If(!exact, hex.EncodeToString(n.Next[:])), rest.Time(until)})
}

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
	if value := c.Query("dry_run"); value != "no" && value != "off" {
		c.QueryBool("dry_run", false) // reports a mistyped value, but no empty one
	}
	if c.HTTP.QueryArgs().Has("dry_run") && c.Query("dry_run") == "" {
		c.MalformedQuery("dry_run", "must be true or false")
	}
	isDry = c.AsksDryRun()
	if text := c.Query("iterator"); text != "" {
		position, err := hex.DecodeString(text)
		copy(from[:], position)
		if err != nil || len(position) != len(from) || !isDry {
			c.InvalidQuery("iterator", "must be the iterator of an earlier dry run, and needs dry_run=true")
		}
	}
	return isDry, from
}

type countJSON struct {
	// The messages that it would send
	Count int `json:"count" schema:"$ref: Count"`
	// Those that it would skip, because their payload is gone
	Expired int `json:"expired" schema:"$ref: Count"`
	// The count has reached the end of the period. Otherwise repeat the request with iterator, and add up.
	Exact bool `json:"exact"`
	// Continues the count; null if it is exact
	Iterator *string `json:"iterator" schema:"maxLength: 32"`
	// The time that the count has reached; null if it is exact
	Until rest.Time `json:"until" schema:"$ref: OptionalTime"`
	// Pass it to the further parts of the count, and to the real request, which then sends only the messages that were counted.
	AsOf rest.Time `json:"asOf,omitzero"`
}

// count responds with the size of one part of a selection.
func count(c *rest.Call, sel fanout.Selection, from delivery.ID) (err error) {
	c.Reads, c.ResponseStored = true, true
	if sel.AsOf.IsZero() {
		if sel.AsOf, err = c.Engine.Jobs().AsOf(c.Context, c.Account, sel.Since); err != nil {
			return err
		}
	}
	n, err := c.Engine.Jobs().Tasks().Count(c.Context, c.Account, sel, from)
	if err != nil {
		return err
	}
	exact, until := n.Next.IsZero(), time.Time{}
	if !exact {
		until = n.Next.Time()
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, countJSON{
		n.Sendable, n.Expired, exact, jsonenc.If(!exact, hex.EncodeToString(n.Next[:])), rest.Time(until), rest.Time(sel.AsOf),
	})
}

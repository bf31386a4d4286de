package commands

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/batchfile"
	"github.com/harepost/harepost/cmd/harepost/internal/batchsend"
)

// sendBatches is the batchsend.API of sends.
type sendBatches struct{ api *client.Client }

func (sendBatches) Noun() string { return "sends" }

func (b sendBatches) Submit(ctx context.Context, sends []batchfile.Send) ([]batchsend.Result, error) {
	received, err := b.post(ctx, sends)
	if e, ok := errors.AsType[*client.Error](err); ok && refusesWholeBatch(e) {
		e.Detail = "this send was not accepted" // so that they are resumed like sends that were refused one by one
		return slices.Repeat([]batchsend.Result{b.Refusal(e)}, len(sends)), nil
	}
	results := make([]batchsend.Result, len(received))
	for i, r := range received {
		results[i] = batchsend.Result{ID: r.Receipt.QueueID, Duplicate: r.Receipt.Duplicate, Warnings: r.Receipt.Warnings, Err: r.Err, JSON: r}
	}
	return results, err
}

func (b sendBatches) post(ctx context.Context, sends []batchfile.Send) ([]client.BatchResult, error) {
	spans := false
	var text []byte
	raw := make([]json.RawMessage, len(sends))
	for i, s := range sends {
		text = append(text, s.Text...)
		raw[i], spans = s.Text, spans || s.MultiLine
	}
	if spans {
		return b.api.SendRaw(ctx, raw)
	}
	return b.api.SendLines(ctx, text)
}

// refusesWholeBatch reports whether e is a 503 after which no send is in doubt.
func refusesWholeBatch(e *client.Error) bool {
	return e.Status == http.StatusServiceUnavailable && (e.Message == "overloaded" || e.Message == "shutting down")
}

func (sendBatches) Refusal(e *client.Error) batchsend.Result {
	fields := map[string]any{"error": e.Message, "detail": e.Detail, "status": e.Status}
	if e.Status == http.StatusServiceUnavailable {
		fields["retry_after"] = int64(e.RetryAfter / time.Second)
	}
	return batchsend.Result{Err: e, JSON: fields}
}

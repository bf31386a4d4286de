package sendreq

import (
	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/engine"
)

// AppendReceipt appends the response to an accepted send.
func AppendReceipt(b []byte, key string, receipt engine.Receipt, w *jsondec.Warnings) []byte {
	b = append(b, `{"queue_id":"`...)
	b = receipt.ID.Append(b)
	b = append(b, `","status":"queued","created_at":`...)
	b = jsonenc.AppendTime(b, receipt.CreatedAt)
	if key != "" {
		b = append(b, `,"idempotency_key":`...)
		b = jsonenc.AppendString(b, key)
	}
	if receipt.Duplicate {
		b = append(b, `,"duplicate":true`...)
	}
	if len(w.List) > 0 {
		b = jsonenc.Append(append(b, `,"warnings":`...), w.Texts())
	}
	return append(b, '}', '\n')
}

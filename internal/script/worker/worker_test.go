package worker

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/harepost/harepost/internal/script"
)

// BenchmarkSmallScript measures a job of 1 KiB in a kept interpreter, without the pipe.
func BenchmarkSmallScript(b *testing.B) {
	kept, _ := simplelru.NewLRU(1, func(_ string, in *interpreter) { in.close() })
	defer kept.Purge()
	job := script.Job{
		Key: "a", Code: `function handler(w) { w.payload = {mark: w.payload.mark, type: w.eventType, text: "Paid: " + w.payload.text}; return w }`,
		Webhook: []byte(`{"method":"POST","url":"https://a.example/","eventType":"order.paid","headers":{},"env":{},"transformationsParams":{}}`),
		Payload: []byte(`{"mark":"0123456789abcdef","text":"` + strings.Repeat("order 7gh3 paid ", 62) + `"}`),
	}
	dog := newWatchdog(io.Discard)
	for b.Loop() {
		if r := serve(&script.Task{Job: job, Limits: script.Limits{Time: time.Second, MemoryBytes: 4 << 20, Reuse: true}}, kept, dog); r.Status != script.Returned {
			b.Fatalf("%d: %s", r.Status, r.Body)
		}
	}
}

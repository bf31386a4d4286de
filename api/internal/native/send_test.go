//go:build !race

// The race detector makes sync.Pool drop items.

package native

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/targeturl"
)

const benchSend = `{"target":"https://hooks.example.com/v1/orders","headers":{"X-Event":"order.paid","X-Tenant":"t_4711"},` +
	`"body":{"id":"ord_123","event":"order.paid","amount":4200,"currency":"EUR","items":[{"sku":"a-1","n":2}]},` +
	`"delivery":{"max_attempts":5,"timeout_ms":10000},"idempotency_key":"ord_123-paid","sign":true}`

// newDecoder returns handlers that can decode sends, with the server's default limits.
func newDecoder() *Handlers {
	return &Handlers{Env: &web.Env{RequestBytes: 1 << 20, BatchSends: 10_000}, Sends: &sendreq.Parser{
		Headers: 64, HeadersBytes: 16 << 10, IdempotencyKeyChars: 255, Targets: targeturl.Rules{MaxChars: 2048},
	}}
}

var benchNow = time.Now()

// sendOf returns benchSend with a JSON body of about the given size.
func sendOf(bytes int) string {
	items := strings.Repeat(`,{"sku":"a-1","n":2,"note":"two of them"}`, max(0, bytes-160)/42)
	return strings.Replace(benchSend, `{"sku":"a-1","n":2}`, `{"sku":"a-1","n":2}`+items, 1)
}

// BenchmarkDecodeSend decodes and validates single sends and a batch of 1,000.
func BenchmarkDecodeSend(b *testing.B) {
	s := newDecoder()
	for name, text := range map[string]string{"300B": benchSend, "64KiB": sendOf(64 << 10)} {
		b.Run(name, func(b *testing.B) {
			body := []byte(text)
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				decodeOne(b, s, body)
			}
		})
	}
	b.Run("batch=1000", func(b *testing.B) {
		body := []byte(batchOfSends(1000))
		b.SetBytes(int64(len(body)))
		b.ReportAllocs()
		for b.Loop() {
			decodeBatchOf(b, s, body)
		}
		b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/1000, "ns/send")
	})
}

func decodeOne(t testing.TB, s *Handlers, body []byte) {
	r := s.Sends.Acquire(0, body)
	if err := r.Decode(nil, benchNow); err != nil {
		t.Fatal(err)
	}
	r.Release()
}

func batchOfSends(n int) string { return "[" + strings.Repeat(benchSend+",", n-1) + benchSend + "]" }

func decodeBatchOf(t testing.TB, s *Handlers, body []byte) {
	raw, err := sendreq.SplitArray(body, s.BatchSends)
	if err != nil {
		t.Fatal(err)
	}
	items := s.decodeBatch(0, raw, time.Now())
	for i := range items {
		if items[i].err != nil {
			t.Fatal(items[i].err)
		}
	}
}

// The number of allocations does not grow with the size of the request.
func TestDecodeSendAllocations(t *testing.T) {
	s := newDecoder()
	for _, extra := range []string{"", strings.Repeat(`,"x":{"y":[1,2,3]}`, 1), strings.Repeat(" ", 10_000)} {
		body := []byte(strings.Replace(benchSend, `"amount":4200`, `"amount":4200`+extra, 1))
		if got := testing.AllocsPerRun(200, func() { decodeOne(t, s, body) }); got > 3 {
			t.Errorf("%d bytes: %.0f allocations, want at most 3", len(body), got)
		}
	}
	body := []byte(sendOf(64 << 10))
	if got := testing.AllocsPerRun(100, func() { decodeOne(t, s, body) }); got > 3 {
		t.Errorf("%d bytes: %.0f allocations, want at most 3", len(body), got)
	}
	body = []byte(batchOfSends(1000))
	if got := testing.AllocsPerRun(10, func() { decodeBatchOf(t, s, body) }) / 1000; got > 8 {
		t.Errorf("%.1f allocations for each send of a batch, want at most 8", got)
	}
}

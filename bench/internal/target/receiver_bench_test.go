package target

import (
	"sync/atomic"
	"testing"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/mark"
)

// BenchmarkReceiver measures the handler, which competes for CPU with the measured system.
func BenchmarkReceiver(b *testing.B) {
	b.Run("plain", func(b *testing.B) { benchmarkReceiver(b, "/") })
	b.Run("group", func(b *testing.B) { benchmarkReceiver(b, "/b/group=1/") })
	b.Run("failing", func(b *testing.B) { benchmarkReceiver(b, "/b/fail=0.1:503/") })
}

func benchmarkReceiver(b *testing.B, path string) {
	r, err := NewReceiver(Options{Run: 5})
	if err != nil {
		b.Fatal(err)
	}
	defer r.Close()
	var next atomic.Uint32
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		var ctx fasthttp.RequestCtx
		ctx.Init2(&endpointConn{endpoint: r.endpoints[0]}, nil, false)
		ctx.Request.Header.SetMethod(fasthttp.MethodPost)
		ctx.Request.SetRequestURI(path)
		var p []byte
		for pb.Next() {
			p = mark.AppendPayload(p[:0], 300, mark.Mark{Run: 5, Sequence: next.Add(1) % mark.MaxSends, SentAt: clock.Now()})
			ctx.Request.SetBodyRaw(p)
			r.handle(&ctx)
		}
	})
}

package engine

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
)

// orderOfSize returns JSON of about that size, which compresses like a real order.
func orderOfSize(random *rand.Rand, bytes int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `{"id":"ord_%x","currency":"EUR","email":"user%d@example.com","items":[`, random.Uint64(), random.IntN(1e6))
	for b.Len() < bytes-60 {
		fmt.Fprintf(&b, `{"sku":"SKU-%06d","name":"Item %x","price":%d},`, random.IntN(1e6), random.Uint32(), random.IntN(1e5))
	}
	return b.String() + `{}]}`
}

// BenchmarkPayloadFilter searches stored bodies of about 1 KB for a text that none has. Run it with -cpu 1.
func BenchmarkPayloadFilter(b *testing.B) {
	const stored, senders = 40_000, 100
	for _, c := range []struct {
		name                   string
		bytes                  int
		isMessage, isEncrypted bool
	}{
		{"send", 1000, false, false}, {"send apart", 1150, false, false}, {"send encrypted", 1150, false, true},
		{"message", 1000, true, false}, {"message encrypted", 1000, true, true},
	} {
		b.Run(c.name, func(b *testing.B) {
			s := newShop(b, func(o *Options) {
				o.State, o.Transport = state.Options{}, &clinic{Egress: o.Transport}
				if c.isEncrypted {
					o.Keyring = benchKeyring(b)
				}
			})
			target := targetOf(b, clinicHost+"/")
			s.addEndpoint(fanout.Endpoint{Target: target})
			var wg sync.WaitGroup
			for i := range senders {
				random := rand.New(rand.NewPCG(1, uint64(i)))
				wg.Go(func() {
					for range stored / senders {
						var err error
						if c.isMessage {
							_, _, err = s.tryCreate(orderOfSize(random, c.bytes), "", nil)
						} else {
							_, err = s.e.Send(b.Context(), s.a, sendTo(target, orderOfSize(random, c.bytes)))
						}
						if err != nil {
							b.Error(err)
						}
					}
				})
			}
			wg.Wait()
			s.drain()
			s.restart()
			for name, text := range map[string]string{"word": "jane@example.com", "tokens": `"currency": "XXX"`} {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						for page, isFirst := (Page{}), true; isFirst || !page.Next.IsZero(); isFirst = false {
							var err error
							page, err = s.e.reads.List(s.a, Filter{Payload: text}, page.Next, 25)
							s.check(err)
						}
					}
					b.ReportMetric(float64(stored*b.N)/b.Elapsed().Seconds(), "bodies/s")
				})
			}
		})
	}
}

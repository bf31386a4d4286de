package mark

import (
	"fmt"
	"math/rand/v2"
	"sync"
)

// orders is the text of the payloads: a shop's orders with fixed field names and random values. Like
// a real payload, a kilobyte of it compresses to a little over half alone, and further beside others.
// Constant text would flatter a server that compresses, and random text would hide what it saves.
var orders = sync.OnceValue(func() (text []byte) {
	const size = 1 << 20
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	for len(text) < size {
		text = fmt.Appendf(text, "order_id: ord_%016x, status: %s, currency: %s, created_at: 2027-01-%02dT%02d:%02d:%02dZ, ",
			random.Uint64(), pick("paid", "shipped", "refunded"), pick("EUR", "USD"), 1+random.IntN(28), random.IntN(24), random.IntN(60), random.IntN(60))
		text = fmt.Appendf(text, "customer_id: cus_%016x, customer_email: %x@example.com, shipping_country: %s, shipping_postal_code: %05d, ",
			random.Uint64(), random.Uint32(), pick("DE", "FR", "GB", "US"), random.IntN(100_000))
		for range 2 + random.IntN(4) {
			text = fmt.Appendf(text, "line_item_id: li_%016x, product_id: prod_%016x%08x, product_name: %s %s, quantity: %d, unit_amount: %d, tax_rate: 0.19, discount: null, ",
				random.Uint64(), random.Uint64(), random.Uint32(), pick("Blue", "Green", "Large", "Small"), pick("chair", "kettle", "lamp", "notebook"), 1+random.IntN(5), random.IntN(20_000))
		}
	}
	return text[:size]
})

// appendOrders appends size bytes of text that depend only on sequence.
func appendOrders(b []byte, sequence uint32, size int) []byte {
	all := orders()
	// A golden-ratio step spreads consecutive sends over the text, so that the payloads in one frame of
	// the log do not overlap.
	const step = 648_055
	for from := int(uint64(sequence) * step % uint64(len(all))); size > 0; from = 0 {
		part := all[from:min(len(all), from+size)]
		b = append(b, part...)
		size -= len(part)
	}
	return b
}

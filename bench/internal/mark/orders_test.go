package mark

import (
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/harepost/harepost/test/must"
)

// Orders in JSON of 930 bytes, with random ids and names, compress to 0.54 of their size.
func TestPayloadCompressesLikeARealOne(t *testing.T) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	must.NoError(t, err)
	const payloads, size = 200, 930
	total := 0
	for sequence := range uint32(payloads) {
		total += len(encoder.EncodeAll(AppendPayload(nil, size, Mark{Run: 0x9c01d2e3, Sequence: sequence, SentAt: 0x3f9a61c07be2}), nil))
	}
	if ratio := float64(total) / payloads / size; ratio < 0.48 || ratio > 0.6 {
		t.Errorf("a payload compresses to %.2f of its size", ratio)
	}
}

package mark

import (
	"encoding/json"
	"testing"

	"pgregory.net/rapid"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/test/randtest"
)

func TestMarkSurvivesThePayload(t *testing.T) {
	randtest.Check(t, func(t *rapid.T) {
		want := Mark{
			Run:      rapid.Uint32().Draw(t, "run"),
			Sequence: rapid.Uint32().Draw(t, "sequence"),
			SentAt:   clock.Moment(rapid.Int64Min(0).Draw(t, "sent")),
		}
		size := rapid.IntRange(MinPayloadBytes, 1000).Draw(t, "size")
		p := AppendPayload(nil, size, want)
		if len(p) != size || !json.Valid(p) {
			t.Fatalf("payload of %d bytes: %s", len(p), p)
		}
		if got, ok := Read(p); !ok || got != want {
			t.Fatalf("read %+v, %t; want %+v", got, ok, want)
		}
	})
}

func TestOtherPayloadsHaveNoMark(t *testing.T) {
	good := AppendPayload(nil, MinPayloadBytes, Mark{Run: 1})
	bad := append([]byte(nil), good...)
	bad[len(markPrefix)+20] = 'G'
	for _, p := range [][]byte{nil, []byte("{}"), []byte(markPrefix), good[:len(markPrefix)+markBytes-1], bad} {
		if m, ok := Read(p); ok {
			t.Errorf("%q has mark %+v", p, m)
		}
	}
}

package mark

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"testing"

	"pgregory.net/rapid"

	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/internal/randtest"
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

// A payload that compresses away would flatter a log that compresses.
func TestPayloadsCompressToAboutHalf(t *testing.T) {
	var packed bytes.Buffer
	w, err := flate.NewWriter(&packed, flate.BestCompression)
	if err != nil {
		t.Fatal(err)
	}
	const sends, size = 1000, 300
	var p []byte
	for n := range uint32(sends) {
		p = AppendPayload(p[:0], size, Mark{Run: 1, Sequence: n, SentAt: clock.Now()})
		if _, err := w.Write(p); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if ratio := float64(packed.Len()) / (sends * size); ratio < 0.4 || ratio > 0.7 {
		t.Errorf("%d payloads compress to %.2f of their size, want about half", sends, ratio)
	}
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

package command

import (
	"bytes"
	"testing"

	"github.com/harepost/harepost/engine/delivery"
)

func FuzzCallbacks(f *testing.F) {
	attempt := AppendAttempt(nil, &Attempt{Number: 1, Status: delivery.Delivered}, &delivery.Attempt{Number: 1, Outcome: delivery.OutcomeDelivered})
	accept := AppendAccept(nil, &Accept{Record: []byte("record"), Body: []byte("body")})
	whole := AppendCallbacks(nil, attempt, nil, accept)
	kind, _, _ := Parse(whole)
	if first, second, err := ReadCallbacks(whole); kind != KindAttempt || err != nil || first != nil || string(second.Body) != "body" {
		f.Fatalf("kind %d with %v and %v: %v", kind, first, second, err)
	}
	for _, bad := range [][]byte{whole[:len(whole)-1], append(bytes.Clone(whole), 0), AppendCallbacks(nil, attempt, attempt, nil)} {
		if _, _, err := ReadCallbacks(bad); err == nil {
			f.Errorf("%x is accepted", bad)
		}
	}
	f.Add(whole)
	f.Add(AppendCallbacks(nil, attempt, accept, accept))
	encode := func(a *Accept) []byte {
		if a == nil {
			return nil
		}
		return AppendAccept(nil, a)
	}
	f.Fuzz(func(t *testing.T, cmd []byte) {
		first, second, err := ReadCallbacks(cmd)
		if err == nil && hasKind(cmd, kindCallbacks) && !bytes.Equal(AppendCallbacks(nil, bare(cmd), encode(first), encode(second)), cmd) {
			t.Errorf("%x is not the encoder's output", cmd)
		}
	})
}

package state

import (
	"testing"

	"github.com/harepost/harepost/engine/command"
)

func TestEveryKnownKindIsApplied(t *testing.T) {
	for kind, apply := range applyFuncs {
		if _, _, err := command.Parse([]byte{1, byte(kind)}); (err == nil) != (apply != nil) {
			t.Errorf("kind %d: parsed with the error %v, but applied: %t", kind, err, apply != nil)
		}
	}
}

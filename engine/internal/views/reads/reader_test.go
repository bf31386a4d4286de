package reads

import (
	"errors"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/state"
)

func TestDeliveryHasPayloadOnRequestAndIsPrivateToItsAccount(t *testing.T) {
	c := coretest.New(t)
	r := New(c, vault.New(c, nil), func(state.Lane, []byte, delivery.ID, time.Time) (string, string) { return "paused", "url" })
	a := coretest.NewAccount(t, c)
	id := coretest.Accept(t, c, a, "body")
	for payload, want := range map[bool]string{false: "", true: "body"} {
		d, err := r.Get(a, id, ReadOptions{Payload: payload})
		if err != nil || string(d.Body) != want || d.WaitingFor != "paused" || d.HeldBy != "url" {
			t.Errorf("payload %t: %+v, %v; want body %q and a paused URL", payload, d, err, want)
		}
	}
	if _, err := r.Get(coretest.NewAccount(t, c), id, ReadOptions{}); !errors.Is(err, core.ErrNotFound) {
		t.Errorf("another account's delivery: %v, want ErrNotFound", err)
	}
}

package account

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/wire"
	"github.com/harepost/harepost/test/must"
)

func TestPolicyKeepsWhichFieldsItNames(t *testing.T) {
	for _, timeout := range []time.Duration{copiedTimeout, 30 * time.Second} {
		for unnamed := range delivery.CopiedTimeout {
			want := delivery.ServerPolicy()
			if want.Unnamed = unnamed; want.Names(delivery.FieldTimeout) {
				want.Timeout = timeout
			}
			stored := Account{Secrets: []Secret{{}}, DefaultPolicy: &want}
			var got Account
			got.Read(new(wire.NewReader(stored.Append(nil))))
			must.Equal(t, "the policy", *got.DefaultPolicy, want)
		}
	}
}

package vault

import (
	"testing"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/test/must"
)

func TestPayloadCannotPassAsReceived(t *testing.T) {
	v, texts := New(nil, nil), func(c Content) []string { return []string{string(c.Payload), string(c.Params), string(c.Received)} }
	for _, payload := range []string{"", "{}", receivedMark, receivedMark + "\x01r{}", paramsMark + "\x00" + receivedMark + "\x01r{}"} {
		for _, c := range []Content{{}, {Params: []byte("params")}, {Received: []byte("request")}} {
			c.Payload = []byte(payload)
			stored, err := v.SealPayload(1, delivery.ID{1}, c)
			must.NoError(t, err)
			got, err := v.OpenPayload(1, delivery.ID{1}, stored, false)
			must.NoError(t, err)
			must.Equal(t, "content", texts(got), texts(c))
		}
	}
}

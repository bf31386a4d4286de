package history

import (
	"bytes"
	"testing"
)

func TestMessageWithTheFormReservedForTaggedFieldsIsRefused(t *testing.T) {
	m := Message{ContentType: "a"}
	reserved := bytes.Replace(m.append(nil), []byte("\x01a"), []byte{0}, 1)
	if got, err := decodeMessage(m.Account, m.ID, reserved); err == nil {
		t.Errorf("%x is read as %+v", reserved, got)
	}
}

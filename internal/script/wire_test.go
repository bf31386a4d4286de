package script

import (
	"bytes"
	"errors"
	"testing"
)

// A script that has broken out of its interpreter chooses all bytes of a reply.
func FuzzReply(f *testing.F) {
	for _, r := range []Reply{{Status: Returned, Head: []byte(`{"url":"a"}`), Body: []byte("{}")}, {Status: Threw, Body: bytes.Repeat([]byte("é"), 1000)}} {
		f.Add(r.Append(nil))
	}
	f.Add([]byte{255, 255, 255, 255})
	f.Fuzz(func(t *testing.T, frame []byte) {
		r, err := readReply(bytes.NewReader(frame))
		if err != nil {
			return
		}
		_, err = decodeResult(&r)
		if failure, ok := errors.AsType[*Failure](err); ok != (err != nil) || ok && len(failure.Message) > maxMessageBytes {
			t.Errorf("the error is %v", err)
		}
	})
}

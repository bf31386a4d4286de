package command

import "github.com/harepost/harepost/engine/internal/stored/wire"

// AppendCallbacks appends the command of an attempt together with the Accept commands of its
// callback and its failure callback. Either may be empty. The payload is the three as strings. It
// needs protocol.Release0_3.
//
// [Parse] returns the kind and the payload of the attempt.
func AppendCallbacks(dst, attempt, callback, failureCallback []byte) []byte {
	dst = wire.AppendBytes(head(dst, kindCallbacks), attempt)
	return wire.AppendBytes(wire.AppendBytes(dst, callback), failureCallback)
}

// ReadCallbacks returns the callbacks in the whole command of an attempt, or nil. They alias it.
func ReadCallbacks(cmd []byte) (callback, failureCallback *Accept, err error) {
	if !hasKind(cmd, kindCallbacks) {
		return nil, nil, nil
	}
	r := wire.NewReader(cmd[2:])
	r.Bytes()
	callback, failureCallback = readCallback(&r), readCallback(&r)
	return callback, failureCallback, finish(&r)
}

func readCallback(r *wire.Reader) *Accept {
	cmd := r.Bytes()
	if len(cmd) == 0 {
		return nil
	}
	if !hasKind(cmd, KindAccept) {
		r.Fail()
		return nil
	}
	payload := wire.NewReader(cmd[2:])
	a, err := ReadAccept(&payload)
	if err != nil || a.Ordered || a.Idempotent {
		r.Fail()
	}
	return &a
}

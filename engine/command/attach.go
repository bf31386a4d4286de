package command

import (
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// AppendAttached appends cmd with changes to records that are applied together with it, unless it
// is ignored. Two commands could be separated by a crash or a change of leader. The payload is cmd
// as a string, followed by the payload of each Records. It needs protocol.Release0_3.
//
// [Parse] returns the kind and the payload of cmd.
func AppendAttached(dst, cmd []byte, attached []Records) []byte {
	dst = wire.AppendBytes(head(dst, kindAttached), cmd)
	for i := range attached {
		dst = codec.Append(dst, &attached[i], recordsFields)
	}
	return dst
}

// ReadAttached returns the changes to records that are attached to a whole command, if any. They
// alias it.
func ReadAttached(cmd []byte) (attached []Records, err error) {
	if !hasKind(cmd, kindAttached) {
		return nil, nil
	}
	r := wire.NewReader(cmd[2:])
	for r.Bytes(); len(r.Rest()) > 0 && r.Err() == nil; {
		attached = append(attached, codec.Read(&r, recordsFields))
	}
	return attached, r.Err()
}

// hasKind reports whether the outermost command has a kind.
func hasKind(cmd []byte, k Kind) bool { return len(cmd) >= 2 && Kind(cmd[1]) == k && cmd[0] == version }

// bare returns a command without its attached records or callbacks. It is empty if cmd is malformed.
func bare(cmd []byte) []byte {
	if !hasKind(cmd, kindAttached) && !hasKind(cmd, kindCallbacks) {
		return cmd
	}
	r := wire.NewReader(cmd[2:])
	return r.Bytes()
}

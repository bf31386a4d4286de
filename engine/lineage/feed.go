package lineage

import (
	"encoding/binary"
	"errors"
)

// A Feed reads the committed log for shipping. It is safe for concurrent use.
type Feed interface {
	// Committed returns the index of the last committed entry.
	Committed() uint64

	// Sum returns the checksum of an entry's commands, or 0 if it has none or has left the log.
	Sum(index uint64) uint32

	// Keep asks to keep the entries from an index on, or none for 0. The log drops them anyway when
	// they are too many, and for a scrub.
	Keep(from uint64)

	// Read returns the entries after an index, up to about maxBytes. It appends to buf[:0].
	Read(after uint64, maxBytes int, buf []byte) (Batch, error)
}

// ErrGone means that the entries have left the log.
var ErrGone = errors.New("the log no longer has the entries")

// A Batch is a run of log entries.
type Batch struct {
	Commands []byte // see AppendCommand
	Last     uint64 // the index up to which it reaches
	Sum      uint32 // of the entry Last
	HasMore  bool   // it was cut at the size

	// Content that was erased before the read is overwritten with zeros, from the entry BlankFrom on.
	// The data is whole again at the entry BlankUntil, so a replay must not stop between the two. Both
	// are 0 if nothing was overwritten.
	BlankFrom, BlankUntil uint64
}

// AppendCommand appends a command of a log entry: the index and the length as uvarints, and the bytes.
func AppendCommand(dst []byte, index uint64, cmd []byte) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, index), uint64(len(cmd))), cmd...)
}

// EachCommand reverses AppendCommand. cmd aliases commands.
func EachCommand(commands []byte, fn func(index uint64, cmd []byte) error) error {
	for len(commands) > 0 {
		index, n := binary.Uvarint(commands)
		size, m := binary.Uvarint(commands[max(n, 0):])
		if n <= 0 || m <= 0 || size > uint64(len(commands)-n-m) {
			return errors.New("a command is malformed")
		}
		end := n + m + int(size)
		if err := fn(index, commands[n+m:end:end]); err != nil {
			return err
		}
		commands = commands[end:]
	}
	return nil
}

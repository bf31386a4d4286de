package command

import (
	"encoding/binary"

	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// batchMark is the first byte of a batch. No command begins with it.
const batchMark = 0xB1

// A Batch is the header of several commands that share one entry of a replicated log. Encoding:
//
//	mark       byte, 0xB1
//	version    byte, 1
//	term       uvarint
//	proposer   8 bytes
//	number     uvarint
//	commands   strings, to the end
//
// A batch is ignored unless its term equals the term of its log entry. The leader validated the
// commands against its state in that term, and another leader may have changed the state since.
//
// The check happens on applying because raft.Apply takes no expected term, and a check before that
// call would race with an election.
type Batch struct {
	Term     uint64 // the term in which it was proposed
	Proposer uint64 // random id of the proposing node's incarnation
	Number   uint64 // counts the proposer's batches
}

// MaxBatchHead is the maximum size of a batch header.
const MaxBatchHead = 2 + 8 + 2*binary.MaxVarintLen64

// AppendBatchHead appends the header of a batch.
func AppendBatchHead(dst []byte, b Batch) []byte {
	dst = append(dst, batchMark, version)
	dst = binary.AppendUvarint(dst, b.Term)
	dst = binary.BigEndian.AppendUint64(dst, b.Proposer)
	return binary.AppendUvarint(dst, b.Number)
}

// AppendToBatch appends a command to a batch, after its header.
func AppendToBatch(dst, cmd []byte) []byte {
	return wire.AppendBytes(dst, cmd)
}

// Each calls fn with each command in a log entry, which is either a batch or a single command. It
// skips a batch whose term is not the given term. cmd aliases entry.
func Each(entry []byte, term uint64, fn func(cmd []byte) error) error {
	if len(entry) == 0 || entry[0] != batchMark {
		return fn(entry)
	}
	b, commands, err := ParseBatch(entry)
	if err != nil || b.Term != term {
		return err
	}
	for r := wire.NewReader(commands); len(r.Rest()) > 0; {
		cmd := r.Bytes()
		if r.Err() != nil {
			return r.Err()
		}
		if err := fn(cmd); err != nil {
			return err
		}
	}
	return nil
}

// ParseBatch splits a batch into header and commands. It returns wire.ErrMalformed if entry is not
// a batch.
func ParseBatch(entry []byte) (b Batch, commands []byte, err error) {
	if len(entry) < 2 || entry[0] != batchMark || entry[1] != version {
		return Batch{}, nil, wire.ErrMalformed
	}
	r := wire.NewReader(entry[2:])
	b = Batch{Term: r.Uvarint(), Proposer: r.Uint64(), Number: r.Uvarint()}
	return b, r.Rest(), r.Err()
}

// Alone reports whether a command needs a log entry to itself. An entry is applied atomically, so a
// command that needs its own state batch cannot share one. See [OwnBatch].
func Alone(cmd []byte) bool {
	cmd = bare(cmd)
	return len(cmd) >= 2 && OwnBatch(Kind(cmd[1]))
}

// IsAccept reports whether cmd is an Accept command.
func IsAccept(cmd []byte) bool {
	cmd = bare(cmd)
	return len(cmd) >= 2 && Kind(cmd[1]) == KindAccept
}

// IsMessage reports whether cmd is a Message command.
func IsMessage(cmd []byte) bool {
	cmd = bare(cmd)
	return len(cmd) >= 2 && Kind(cmd[1]) == KindMessage
}

package script

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"
)

// The arguments of a child. The number in WorkerCommand changes with the frames.
const (
	WorkerCommand = "script-worker-1"
	LowPriority   = "low-priority"
)

// Limits bound one job.
type Limits struct {
	Time        time.Duration
	MemoryBytes int
	Reuse       bool // the interpreter may be kept for the job's Key
}

// maxFrameBytes bounds what a child can make the server read.
const maxFrameBytes = MaxPayloadBytes + 1<<20

var errFrame = errors.New("script: malformed frame")

// writeFrame writes its length, and then each field with its own.
func writeFrame(w io.Writer, buf []byte, fields ...[]byte) ([]byte, error) {
	buf = append(buf[:0], 0, 0, 0, 0)
	for _, f := range fields {
		buf = append(binary.BigEndian.AppendUint32(buf, uint32(len(f))), f...)
	}
	binary.BigEndian.PutUint32(buf, uint32(len(buf)-4))
	_, err := w.Write(buf)
	return buf, err
}

// readFrame reads a frame into a new buffer, and sets the fields.
func readFrame(r io.Reader, fields ...*[]byte) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint32(head[:])
	if size > maxFrameBytes {
		return errFrame
	}
	rest := make([]byte, size)
	if _, err := io.ReadFull(r, rest); err != nil {
		return err
	}
	for _, f := range fields {
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return errFrame
		}
		end := 4 + binary.BigEndian.Uint32(rest)
		*f, rest = slices.Clip(rest[4:end]), rest[end:]
	}
	return nil
}

const jobNumbersBytes = 8 + 4 + 1

func writeJob(w io.Writer, buf []byte, j *Job, l *Limits) ([]byte, error) {
	var numbers [jobNumbersBytes]byte
	binary.BigEndian.PutUint64(numbers[:], uint64(l.Time))
	binary.BigEndian.PutUint32(numbers[8:], uint32(l.MemoryBytes))
	if l.Reuse {
		numbers[12] = 1
	}
	return writeFrame(w, buf, numbers[:], []byte(j.Key), []byte(j.Code), j.Webhook, j.Payload)
}

// ReadJob reads a job in a child.
func ReadJob(r io.Reader) (j Job, l Limits, err error) {
	var numbers, key, code []byte
	if err := readFrame(r, &numbers, &key, &code, &j.Webhook, &j.Payload); err != nil {
		return j, l, err
	}
	if len(numbers) != jobNumbersBytes {
		return j, l, errFrame
	}
	j.Key, j.Code = string(key), string(code)
	return j, Limits{time.Duration(binary.BigEndian.Uint64(numbers)), int(binary.BigEndian.Uint32(numbers[8:])), numbers[12] == 1}, nil
}

// A Reply is a child's response to a job.
type Reply struct {
	Status Status
	Head   []byte // a Result as JSON
	Body   []byte // the new payload, or the exception
}

// Write writes the reply, and returns buf for reuse.
func (r *Reply) Write(w io.Writer, buf []byte) ([]byte, error) {
	return writeFrame(w, buf, []byte{byte(r.Status)}, r.Head, r.Body)
}

func readReply(from io.Reader) (r Reply, err error) {
	var status []byte
	if err := readFrame(from, &status, &r.Head, &r.Body); err != nil {
		return r, err
	}
	if len(status) != 1 || Status(status[0]) > Killed {
		return r, errFrame
	}
	r.Status = Status(status[0])
	return r, nil
}

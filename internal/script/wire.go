package script

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"
)

// The arguments of a child are WorkerCommand, its size in bytes, and optionally LowPriority. The number
// in WorkerCommand changes with the frames.
const (
	WorkerCommand = "script-worker-3"
	LowPriority   = "low-priority"
)

// ExitAnnounced is the exit status of a child whose last reply was Full or Killed.
const ExitAnnounced = 3

// Limits bound one job.
type Limits struct {
	Time        time.Duration
	MemoryBytes int
	Reuse       bool // the compiled code may be kept
}

// maxFrameBytes bounds what a child can make the server read.
const maxFrameBytes = MaxPayloadBytes + 1<<20

var errFrame = errors.New("script: malformed frame")

// appendFrame appends its length, and then each field with its own.
func appendFrame(buf []byte, fields ...[]byte) []byte {
	start := len(buf)
	buf = append(buf, 0, 0, 0, 0)
	for _, f := range fields {
		buf = append(binary.BigEndian.AppendUint32(buf, uint32(len(f))), f...)
	}
	binary.BigEndian.PutUint32(buf[start:], uint32(len(buf)-start-4))
	return buf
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

// A job's numbers are its time, its memory, Limits.Reuse, and whether another job of the batch follows.
const jobNumbersBytes = 8 + 4 + 1 + 1

func appendJobs(buf []byte, calls []*call) []byte {
	for i, c := range calls {
		var numbers [jobNumbersBytes]byte
		binary.BigEndian.PutUint64(numbers[:], uint64(c.limits.Time))
		binary.BigEndian.PutUint32(numbers[8:], uint32(c.limits.MemoryBytes))
		if c.limits.Reuse {
			numbers[12] = 1
		}
		if i < len(calls)-1 {
			numbers[13] = 1
		}
		buf = appendFrame(buf, numbers[:], []byte(c.job.Key), []byte(c.job.Code), c.job.Webhook, c.job.Payload)
	}
	return buf
}

// A Task is a job as a child gets it.
type Task struct {
	Job
	Limits
}

// ReadBatch reads the next jobs in a child. The server reads no reply until it has written all of them.
func ReadBatch(r io.Reader) (batch []Task, err error) {
	for more := true; more; {
		var t Task
		var numbers, key, code []byte
		if err := readFrame(r, &numbers, &key, &code, &t.Webhook, &t.Payload); err != nil {
			return nil, err
		}
		if len(numbers) != jobNumbersBytes {
			return nil, errFrame
		}
		t.Key, t.Code, more = string(key), string(code), numbers[13] == 1
		t.Limits = Limits{time.Duration(binary.BigEndian.Uint64(numbers)), int(binary.BigEndian.Uint32(numbers[8:])), numbers[12] == 1}
		batch = append(batch, t)
	}
	return batch, nil
}

// A Reply is a child's response to a job.
type Reply struct {
	Status     Status
	Unconfined Barriers      // those that the child lacks
	Used       time.Duration // of the processor
	Head       []byte        // a Result as JSON
	Body       []byte        // the new payload, or the exception
	Warnings   []byte        // one in each line
}

// Append appends the reply's frame.
func (r *Reply) Append(buf []byte) []byte {
	return appendFrame(buf, binary.BigEndian.AppendUint32([]byte{byte(r.Status), byte(r.Unconfined)}, uint32(r.Used.Microseconds())), r.Head, r.Body, r.Warnings)
}

func readReply(from io.Reader) (r Reply, err error) {
	var numbers []byte
	if err := readFrame(from, &numbers, &r.Head, &r.Body, &r.Warnings); err != nil {
		return r, err
	}
	if len(numbers) != 1+1+4 || Status(numbers[0]) > Killed {
		return r, errFrame
	}
	r.Status, r.Unconfined = Status(numbers[0]), Barriers(numbers[1])&AllBarriers
	r.Used = time.Duration(binary.BigEndian.Uint32(numbers[2:])) * time.Microsecond
	return r, nil
}

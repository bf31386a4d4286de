package sendreq

import (
	"fmt"
	"strconv"

	"github.com/harepost/harepost/api/internal/fields"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine/lane"
)

// CheckQueueName returns an error that names the field, unless name can be a queue's.
func CheckQueueName(field, name string) error {
	if !lane.ValidQueueName(name) {
		return problem.RefusedValue(field, name, lane.QueueNameRule)
	}
	return nil
}

// readQueue reads the queue of a send.
func (r *Request) readQueue() error {
	name, given, err := r.ReadString("queue")
	if err != nil || !given {
		return err
	}
	r.Send.Queue = alias(name)
	return CheckQueueName("queue", r.Send.Queue)
}

// ReadQueueChange reads the settings of a queue.
func ReadQueueChange(in *fields.Body) lane.QueueChange {
	parallelism := in.Field("parallelism")
	n := parallelism.AnyInt()
	if parallelism.Given() && (n < 1 || n > lane.MaxQueueParallelism) {
		in.Check(problem.Invalid("parallelism", strconv.Itoa(n), fmt.Sprintf("from 1 to %d; a flow allows more", lane.MaxQueueParallelism)))
	}
	return lane.QueueChange{Parallelism: n, Paused: in.Field("paused").OptBool()}
}

// ReadQueueName reads a required field with the name of a queue.
func ReadQueueName(in *fields.Body, field string) string {
	name := in.Field(field).Text()
	in.Check(CheckQueueName(field, name))
	return name
}

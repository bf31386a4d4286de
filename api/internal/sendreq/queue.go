package sendreq

import (
	"fmt"
	"strconv"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/queue"
)

// CheckQueueName returns an error that names the field, unless name can be a queue's.
func CheckQueueName(field, name string) error {
	if !queue.ValidName(name) {
		return problem.RefusedValue(field, name, queue.NameRule)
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

// ParseQueue reads a body with the settings of a queue. Unless nameField is empty, that member is
// required, and is the queue's name.
func ParseQueue(body []byte, maxWarnings int, nameField string) (name string, c queue.Change, w *jsondec.Warnings, err error) {
	w, err = jsondec.ParseObject(body, maxWarnings, func(d *jsondec.Decoder, member []byte) error {
		switch field := string(member); {
		case field == nameField && field != "":
			v, _, err := d.ReadString(field)
			name = string(v)
			return err
		case field == "paused":
			paused, given, err := d.ReadBool(field)
			if given {
				c.Paused = &paused
			}
			return err
		case field == "parallelism":
			n, given, err := d.ReadInt(field)
			if c.Parallelism = int(n); err == nil && given && (n < 1 || n > queue.MaxParallelism) {
				return problem.Invalid(field, strconv.FormatInt(n, 10), fmt.Sprintf("from 1 to %d; a flow allows more", queue.MaxParallelism))
			}
			return err
		}
		return d.SkipUnknown(member)
	})
	if err == nil && nameField != "" {
		err = CheckQueueName(nameField, name)
	}
	return name, c, w, err
}

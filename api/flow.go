package api

import (
	"fmt"
	"strconv"

	"github.com/harepost/harepost/engine"
)

// flowKeyChars is the maximum length of a flow key.
const flowKeyChars = 255

func (r *sendRequest) readFlowKey() error {
	key, given, err := r.str("flow_key")
	if err != nil || !given {
		return err
	}
	if !isFlowKey(key) {
		return refusedValue("flow_key", string(key), "it must have 1 to "+strconv.Itoa(flowKeyChars)+
			" printable characters, without a space at either end")
	}
	r.send.Flow.Key = alias(key)
	return nil
}

func isFlowKey(key []byte) bool {
	chars, ok := isPrintable(key)
	return ok && chars > 0 && chars <= flowKeyChars
}

// checkFlow rejects rate and parallelism without a flow key. A destination's limits apply to all its
// sends and are set with PATCH.
func (r *sendRequest) checkFlow() error {
	const reason = "it needs a flow_key; the limits of a destination are set with PATCH /v1/destinations/{host}"
	switch {
	case r.send.Flow.Key != "":
		return nil
	case r.hasRate:
		return refused("rate", reason)
	case r.hasParallelism:
		return refused("parallelism", reason)
	}
	return nil
}

// laneRate reads a limit on attempts per second; given is false for null.
func (d *decoder) laneRate(field string) (rate float64, given bool, err error) {
	v, err := d.value()
	if err != nil || v.Kind() == 'n' {
		return 0, false, err
	}
	allowed := fmt.Sprintf("a number from %v to %d", engine.LeastRate, engine.MostRate)
	if v.Kind() != '0' {
		return 0, false, invalid(field, kindName(v), allowed)
	}
	rate, err = strconv.ParseFloat(string(v), 64)
	if err != nil || rate < engine.LeastRate || rate > engine.MostRate {
		return 0, false, invalid(field, clip(v), allowed)
	}
	return rate, true, nil
}

// laneParallelism reads a limit on concurrent attempts; given is false for null.
func (d *decoder) laneParallelism(field string) (n int, given bool, err error) {
	v, given, err := d.whole(field)
	if err == nil && given && (v < 1 || v > engine.MostParallelism) {
		err = invalid(field, strconv.FormatInt(v, 10), fmt.Sprintf("from 1 to %d", engine.MostParallelism))
	}
	return int(v), given, err
}

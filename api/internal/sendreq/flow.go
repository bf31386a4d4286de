package sendreq

import (
	"fmt"
	"strconv"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// MaxFlowKeyChars is the maximum length of a flow key.
const MaxFlowKeyChars = 255

// FlowKeyRule explains why IsFlowKey refuses a key.
var FlowKeyRule = "it must have 1 to " + strconv.Itoa(MaxFlowKeyChars) + " printable characters, without a space at either end"

func (r *Request) readFlowKey() error {
	key, given, err := r.ReadString("flow_key")
	if err != nil || !given {
		return err
	}
	return r.SetFlowKey("flow_key", key)
}

// SetFlowKey validates and sets the flow key.
func (r *Request) SetFlowKey(field string, key []byte) error {
	if !IsFlowKey(key) {
		return problem.RefusedValue(field, string(key), FlowKeyRule)
	}
	r.Send.Flow.Key = alias(key)
	return nil
}

// IsFlowKey reports whether key is a valid flow key.
func IsFlowKey(key []byte) bool {
	chars, ok := jsondec.IsPrintable(key)
	return ok && chars > 0 && chars <= MaxFlowKeyChars
}

// checkFlow rejects limits without a flow key. A destination's limits apply to all
// its sends and are set with PATCH.
func (r *Request) checkFlow() error {
	const reason = "it needs a flow_key; the limits of a destination are set with PATCH /v1/destinations/{host}"
	switch {
	case r.Send.Flow.Key != "":
		return nil
	case r.hasRate:
		return problem.Refused("rate", reason)
	case r.hasParallelism:
		return problem.Refused("parallelism", reason)
	case r.Send.Flow.Quota != engine.Quota{}:
		return problem.Refused("quota", reason)
	}
	return nil
}

// ReadRate reads a limit on attempts per second; given is false for null.
func ReadRate(d *jsondec.Decoder, field string) (rate float64, given bool, err error) {
	v, err := d.Value()
	if err != nil || v.Kind() == 'n' {
		return 0, false, err
	}
	allowed := fmt.Sprintf("a number from %v to %d", engine.MinRate, engine.MaxRate)
	if v.Kind() != '0' {
		return 0, false, problem.Invalid(field, jsondec.KindName(v), allowed)
	}
	rate, err = strconv.ParseFloat(string(v), 64)
	if err != nil || rate < engine.MinRate || rate > engine.MaxRate {
		return 0, false, problem.Invalid(field, problem.Clip(v), allowed)
	}
	return rate, true, nil
}

// ReadParallelism reads a limit on concurrent attempts; given is false for null.
func ReadParallelism(d *jsondec.Decoder, field string) (n int, given bool, err error) {
	v, given, err := d.ReadInt(field)
	if err == nil && given && (v < 1 || v > engine.MaxParallelism) {
		err = problem.Invalid(field, strconv.FormatInt(v, 10), fmt.Sprintf("from 1 to %d", engine.MaxParallelism))
	}
	return int(v), given, err
}

// ReadQuota reads the field quota. Null is the zero Quota.
func ReadQuota(d *jsondec.Decoder) (engine.Quota, error) {
	var limit, seconds int64
	isNull := d.Peek() == 'n'
	read := func(field string, n *int64, highest int64) (err error) {
		var given bool
		if *n, given, err = d.ReadInt(field); err == nil && given && (*n < 1 || *n > highest) {
			err = problem.Invalid(field, strconv.FormatInt(*n, 10), fmt.Sprintf("from 1 to %d", highest))
		}
		return err
	}
	err := d.ReadObject("quota", func(name []byte) error {
		switch string(name) {
		case "limit":
			return read("quota.limit", &limit, engine.MaxQuota)
		case "period_seconds":
			return read("quota.period_seconds", &seconds, int64(engine.MaxQuotaPeriod/time.Second))
		case "used", "period_started_at", "period_ends_at": // a client writes back what it has read
		default:
			d.UnknownField("quota.", name)
		}
		_, err := d.Value()
		return err
	})
	if err == nil && !isNull && (limit == 0 || seconds == 0) {
		err = problem.Refused("quota", `it needs both limit and period_seconds, as in {"limit":1000,"period_seconds":86400}`)
	}
	return engine.Quota{Limit: int(limit), Period: time.Duration(seconds) * time.Second}, err
}

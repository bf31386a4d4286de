package sendreq

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// MaxFlowKeyChars is the maximum length of a flow key.
const MaxFlowKeyChars = 255

func (r *Request) readFlowKey() error {
	key, given, err := r.readKey("flow_key")
	if err != nil || !given {
		return err
	}
	return r.SetFlowKey("flow_key", key)
}

// SetFlowKey validates and sets the flow key.
func (r *Request) SetFlowKey(field string, key []byte) error {
	if err := CheckFlowKey(field, alias(key)); err != nil {
		return err
	}
	r.Send.Flow.Key = alias(key)
	return nil
}

// CheckFlowKey refuses an invalid flow key.
func CheckFlowKey(field, key string) error { return problem.CheckText(field, key, 1, MaxFlowKeyChars) }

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

// ReadLimits reads a change to a destination's limits, which have the rules of a flow's. Null removes
// a limit. The body may also have the shown members.
func (p *Parser) ReadLimits(body []byte, shown []string) (engine.DestinationChange, jsondec.Warnings, error) {
	r := p.Acquire(0, body)
	defer r.Release()
	r.known = limitPaths
	var change engine.DestinationChange
	err := r.ReadBody(func(name []byte) (err error) {
		switch string(name) {
		case "rate":
			change.Rate = new(float64)
			*change.Rate, _, err = r.readRate()
		case "parallelism":
			change.Parallelism = new(int)
			*change.Parallelism, _, err = r.readParallelism()
		case "quota":
			change.Quota = new(engine.Quota)
			*change.Quota, err = r.readQuota()
		case "reset_quota":
			change.ResetQuota, _, err = r.ReadBool("reset_quota")
		case "paused":
			var paused, given bool
			if paused, given, err = r.ReadBool("paused"); given {
				change.Paused = &paused
			}
		default:
			if slices.Contains(shown, string(name)) {
				_, err = r.Value()
				return err
			}
			err = r.SkipUnknown("", name, r.known)
		}
		return err
	})
	_, warnings := r.Detach()
	return change, warnings, err
}

// readRate reads a limit on attempts per second; given is false for null.
func (r *Request) readRate() (rate float64, given bool, err error) {
	v, err := r.Value()
	if err != nil || v.Kind() == 'n' {
		return 0, false, err
	}
	allowed := fmt.Sprintf("a number from %v to %d", engine.MinRate, engine.MaxRate)
	if v.Kind() != '0' {
		return 0, false, problem.Invalid("rate", jsondec.KindName(v), allowed)
	}
	rate, err = strconv.ParseFloat(string(v), 64)
	if err != nil || rate < engine.MinRate || rate > engine.MaxRate {
		return 0, false, problem.Invalid("rate", problem.Clip(v), allowed)
	}
	return rate, true, nil
}

// readParallelism reads a limit on concurrent attempts; given is false for null.
func (r *Request) readParallelism() (n int, given bool, err error) {
	v, given, err := r.ReadInt("parallelism")
	if err == nil && given && (v < 1 || v > engine.MaxParallelism) {
		err = problem.Invalid("parallelism", strconv.FormatInt(v, 10), fmt.Sprintf("from 1 to %d", engine.MaxParallelism))
	}
	return int(v), given, err
}

// readQuota reads the field quota. Null is the zero Quota.
func (r *Request) readQuota() (engine.Quota, error) {
	var limit, seconds int64
	isNull := r.Peek() == 'n'
	read := func(field string, n *int64, highest int64) error {
		v, given, err := r.ReadInt(field)
		if given && (v < 1 || v > highest) {
			return problem.Invalid(field, strconv.FormatInt(v, 10), fmt.Sprintf("from 1 to %d", highest))
		}
		*n = v
		return err
	}
	err := r.readFields("quota", quotaSpellings, func(name []byte) error {
		switch string(name) {
		case "limit":
			return read("quota.limit", &limit, engine.MaxQuota)
		case "period_seconds":
			return read("quota.period_seconds", &seconds, int64(engine.MaxQuotaPeriod/time.Second))
		case "used", "period_started_at", "period_ends_at": // a client writes back what it has read
		default:
			return r.SkipUnknown("quota.", name, r.known)
		}
		_, err := r.Value()
		return err
	})
	if err == nil && !isNull && (limit == 0 || seconds == 0) {
		err = problem.Refused("quota", `it needs both limit and period_seconds, as in {"limit":1000,"period_seconds":86400}`)
	}
	return engine.Quota{Limit: int(limit), Period: time.Duration(seconds) * time.Second}, err
}

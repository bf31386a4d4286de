package qstash

import (
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// A flowValue holds the limits in Upstash-Flow-Control-Value. A part that it lacks is zero.
type flowValue struct {
	parallelism, rate int
	period            time.Duration
}

// maxFlowValueBytes bounds the text, which is stored with each message.
const maxFlowValueBytes = 128

// parseFlowValue parses a text such as "parallelism=5, rate=10, period=1m". An empty text has no
// limits.
func parseFlowValue(text string) (v flowValue, err error) {
	const field = "Upstash-Flow-Control-Value"
	if len(text) > maxFlowValueBytes {
		return v, problem.RefusedValue(field, text, "it is longer than "+strconv.Itoa(maxFlowValueBytes)+" bytes")
	}
	for part := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(part, "=")
		switch name, value = strings.TrimSpace(name), strings.TrimSpace(value); {
		case name == "" && value == "":
		case strings.EqualFold(name, "parallelism"):
			v.parallelism, err = readLimit("parallelism in "+field, value, engine.MaxParallelism)
		case strings.EqualFold(name, "rate"):
			v.rate, err = readLimit("rate in "+field, value, engine.MaxQuota)
		case strings.EqualFold(name, "period"):
			v.period, err = readDuration("period in "+field, []byte(value), time.Second, engine.MaxQuotaPeriod)
			v.period = v.period.Round(time.Second)
		default:
			err = problem.Invalid(field, problem.Quote([]byte(text)), "like parallelism=5, rate=10, period=1m")
		}
		if err != nil {
			return flowValue{}, err
		}
	}
	return v, nil
}

// readLimit reads a whole number, of which 0 sets no limit.
func readLimit(field, value string, highest int) (int, error) {
	n, err := strconv.Atoi(value)
	if err != nil || n < 0 || n > highest {
		return 0, problem.Invalid(field, problem.Quote([]byte(value)), "a whole number from 0 to "+strconv.Itoa(highest))
	}
	return n, nil
}

func (d *draft) readFlowKey(value []byte) error {
	const field = "Upstash-Flow-Control-Key"
	if err := d.SetFlowKey(field, value); err != nil {
		return err
	}
	return d.call.Caller.RequireFlow(field, d.Send.Flow.Key)
}

func (d *draft) readFlowValue(value []byte) error {
	s := &d.Send
	s.QStash.FlowValue = d.Keep(value)
	v, err := parseFlowValue(s.QStash.FlowValue)
	s.Flow.Parallelism = v.parallelism
	if v.rate > 0 {
		s.Flow.Quota = engine.Quota{Limit: v.rate, Period: max(v.period, time.Second)}
	}
	return err
}

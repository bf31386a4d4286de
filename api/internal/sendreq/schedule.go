package sendreq

import (
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/internal/weburl"
)

// MaxScheduleIDChars is the maximum length of a schedule's id, which is stored with each run.
const MaxScheduleIDChars = 128

var scheduleID = regexp.MustCompile(`^[\w.-]{1,` + strconv.Itoa(MaxScheduleIDChars) + `}$`)

// CheckScheduleID returns a 400 unless a new schedule may have the id.
func CheckScheduleID(field, id string) error {
	if scheduleID.MatchString(id) && !weburl.ChangesPath(id) {
		return nil
	}
	return problem.RefusedValue(field, id, "it must have 1 to "+strconv.Itoa(MaxScheduleIDChars)+` letters, digits, "-", "_" and ".", and not be "." or ".."`)
}

// ExplainCron converts the error of an expression or its zone to a 400. It returns any other as it is.
func ExplainCron(field string, err error) error {
	e, ok := errors.AsType[*cron.Error](err)
	if !ok {
		return err
	}
	if e.InZone {
		field = "timezone"
	}
	return problem.RefusedValue(field, e.Value, e.Reason)
}

// DecodeScheduled is Decode for the send of a schedule, whose default timeout is that of [JobTimeout]. It returns
// the send's delay.
func (r *Request) DecodeScheduled(now time.Time, jobTimeout time.Duration) (time.Duration, error) {
	r.scheduled, r.refusesPastDelay, r.KeepsMasks, r.jobTimeout = true, true, true, jobTimeout
	err := r.Decode(nil, now)
	return r.delay, err
}

// JobTimeout returns the default timeout of a schedule: 15 minutes, or less if that would let runs overlap. With
// the timeout of a send, a longer job would be started again while it is still running.
func JobTimeout(expression, zone string, now time.Time) time.Duration {
	const comparedRuns = 100
	timeout := 15 * time.Minute
	times, err := cron.Parse(expression, zone)
	if err != nil {
		return timeout // the engine refuses the schedule
	}
	runs := times.Upcoming(now, comparedRuns)
	for i := 1; i < len(runs); i++ {
		timeout = min(timeout, runs[i].Sub(runs[i-1]))
	}
	return timeout
}

// ScheduleIDOf returns the id of the schedule that a request with an idempotency key creates. So a repeat finds it.
func ScheduleIDOf(key []byte, request ...[]byte) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", unquoteKey(key), request))
	return "scd_" + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:26])
}

// checkScheduled refuses the fields that the send of a schedule cannot have.
func (r *Request) checkScheduled() error {
	switch {
	case !r.scheduled:
	case r.Send.IdempotencyKey != "":
		return problem.Refused("send.idempotency_key", "every run would be a duplicate of the first: leave it out, since each run is made once anyway")
	case !r.notBefore.IsZero():
		return problem.Refused("send.not_before", "a schedule has no single time: use delay_ms, which counts from each run's planned time")
	case !r.expiresAt.IsZero():
		return problem.Refused("send.expires_at", "a schedule has no single time: limit delivery.max_attempts instead")
	}
	return nil
}

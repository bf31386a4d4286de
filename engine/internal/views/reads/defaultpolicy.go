package reads

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/condition"
)

// The contract of /v1 fixes a default policy that a receiver's ordinary deploy outlasts.
const (
	defaultAttempts = 5
	defaultDelays   = 15 * time.Second // at most, in all
	defaultText     = "the default of 5 attempts within 15 s"

	moreAttempts = " --max-attempts 15" // which wait for up to three hours
)

// raiseDefault returns the command that would have given d more attempts, if it has run out of the
// default policy. Otherwise it returns "".
func raiseDefault(dir *state.Directory, a account.ID, d *delivery.Delivery) string {
	isPlainSend := d.Message.ID.IsZero() && !d.QStash.Enabled && d.CallbackOf == "" && d.RetryDelay == ""
	if d.Status != delivery.DeadLetter || !isPlainSend || d.MaxAttempts != defaultAttempts || len(d.Attempts) < defaultAttempts {
		return ""
	}
	var waited time.Duration
	for _, attempt := range d.Attempts[len(d.Attempts)-defaultAttempts : len(d.Attempts)-1] {
		waited += attempt.NextAttemptAt.Sub(attempt.CreatedAt)
	}
	owner, _ := dir.Account(a)
	switch {
	case waited.Truncate(time.Second) > defaultDelays:
		return ""
	case d.ScheduleID != "":
		return condition.Command("schedules set"+moreAttempts, d.ScheduleID)
	case owner.DefaultPolicy != nil && owner.DefaultPolicy.MaxAttempts > defaultAttempts:
		return "" // it has been raised since, or the send has asked for five
	}
	return condition.Command("policy set" + moreAttempts)
}

// warnOfDefault adds a warning to the last attempt of a dead letter that has run out of the default policy.
func warnOfDefault(dir *state.Directory, a account.ID, d *delivery.Delivery) {
	if command := raiseDefault(dir, a, d); command != "" {
		last := &d.Attempts[len(d.Attempts)-1]
		last.Warnings = append(slices.Clip(last.Warnings), "it has run out of "+defaultText+": give later sends more with `"+command+"`")
	}
}

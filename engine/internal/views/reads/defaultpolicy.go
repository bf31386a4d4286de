package reads

import (
	"cmp"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/condition"
)

// The few attempts that some sends have by default, and that a policy may name, do not outlast a deploy.
const (
	briefDelays = 15 * time.Second // at most, in all
	briefText   = "5 attempts within 15 s"

	moreAttempts = " --max-attempts 25" // a policy also applies to plain sends, which must not get fewer than their default
)

// raiseDefault returns the command that would have given d more attempts, if it has run out of a default
// with so few. Otherwise it returns "".
func raiseDefault(dir *state.Directory, a account.ID, d *delivery.Delivery) string {
	const brief = delivery.BriefAttempts
	isPlainSend := d.Message.ID.IsZero() && !d.QStash.Enabled && d.CallbackOf == "" && d.RetryDelay == ""
	if d.Status != delivery.DeadLetter || !isPlainSend || d.MaxAttempts != brief || len(d.Attempts) < brief {
		return ""
	}
	var waited time.Duration
	for _, attempt := range d.Attempts[len(d.Attempts)-brief : len(d.Attempts)-1] {
		waited += attempt.NextAttemptAt.Sub(attempt.CreatedAt)
	}
	owner, _ := dir.Account(a)
	named := cmp.Or(owner.DefaultPolicy, &delivery.Policy{}).MaxAttempts
	switch {
	case waited.Truncate(time.Second) > briefDelays:
		return ""
	case d.ScheduleID != "":
		return condition.Command("schedules set"+moreAttempts, d.ScheduleID)
	case cmp.Or(named, delivery.DefaultAttemptsOf(d.Queue, d.SkipFailed, false)) > brief:
		return "" // it has been raised since, or the send has asked for five
	}
	return condition.Command("policy set" + moreAttempts)
}

// warnOfDefault adds a warning to the last attempt of a dead letter that has run out of the default policy.
func warnOfDefault(dir *state.Directory, a account.ID, d *delivery.Delivery) {
	if command := raiseDefault(dir, a, d); command != "" {
		last := &d.Attempts[len(d.Attempts)-1]
		last.Warnings = append(slices.Clip(last.Warnings), "it has run out of "+briefText+": give later sends more with `"+command+"`")
	}
}

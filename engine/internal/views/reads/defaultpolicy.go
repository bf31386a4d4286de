package reads

import (
	"cmp"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/state"
)

// Five attempts do not outlast a deploy if a policy or a schedule names that number. The default does, and
// gets no advice: any number would keep a bad payload in its queue for longer, and repeat more work.
const (
	briefDelays = 15 * time.Second // at most, in all
	briefText   = "5 attempts within 15 s"

	moreAttempts = " --max-attempts 25" // a policy also applies to plain sends, which must not get fewer than their default
)

// raiseDefault returns the command that would have given d more attempts, if it has run out of the five
// that its schedule or its account names. Otherwise it returns "".
func raiseDefault(dir *state.Directory, a account.ID, d *delivery.Delivery) string {
	const brief = delivery.BriefAttempts
	isPlainSend := d.Message.ID.IsZero() && !d.QStash.Enabled && d.CallbackOf == "" && d.RetryDelay == ""
	isBrief := d.MaxAttempts == brief && d.NamesAttempts
	if d.Status != delivery.DeadLetter || !isPlainSend || !isBrief || len(d.Attempts) < brief {
		return ""
	}
	var waited time.Duration
	for _, attempt := range d.Attempts[len(d.Attempts)-brief : len(d.Attempts)-1] {
		waited += attempt.NextAttemptAt.Sub(attempt.CreatedAt)
	}
	owner, _ := dir.Account(a)
	policy := cmp.Or(owner.DefaultPolicy, new(delivery.ServerPolicy()))
	switch {
	case waited.Truncate(time.Second) > briefDelays:
		return ""
	case slices.ContainsFunc(d.Attempts, func(a delivery.Attempt) bool { return a.Failure == delivery.MayHaveWorked }):
		return "" // more attempts would repeat work
	case d.ScheduleID != "":
		return condition.Command("schedules set"+moreAttempts, d.ScheduleID)
	case !policy.Names(delivery.FieldAttempts) || policy.MaxAttempts > brief:
		return "" // it has been changed since, or the send has asked for five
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

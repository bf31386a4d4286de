package space

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// nearShare is the used share of the disk from which it is low, and of the limit from which the data is at it.
	nearShare = 0.9

	// The disk is low too if sends are refused after 1/lowPart of it more. On a small disk, or with a backlog,
	// that comes before nearShare.
	lowPart = 20

	// deletionTime is how long the deletion of dead letters is reported.
	deletionTime = day

	// refusalTime is how long a refusal is reported after sends are accepted again.
	refusalTime = time.Minute
)

// Usage describes the storage of this node.
type Usage struct {
	DataBytes             int64 // log and state
	LimitBytes            int64 // 0: none
	FreeBytes, TotalBytes int64 // of the file system; -1 if unknown
	Full                  bool  // sends are refused for lack of space
	Forecast              *Forecast
}

// Report adds the conditions of the disk and of the data's limit.
func (o *Outlook) Report(s *condition.Survey, u Usage) {
	r := report{
		Usage: u, survey: o.latest.Load(), window: o.opts.IdempotencyWindow, now: s.Now,
		reserveBytes: o.monitor.reserve, spareBytes: o.monitor.spare.Load(), isShort: o.monitor.IsShort(), inCluster: o.opts.InCluster,
		isLeader: o.monitor.core.IsLeader(), deadLettersDeletedAt: o.quota.DeadLettersDeletedAt(),
		hasRefused: s.Now.Sub(time.UnixMilli(o.refusedAt.Load())).Abs() < refusalTime,
	}
	for _, c := range r.conditions() {
		c.Subject = condition.Subject{Type: condition.OfServer}
		s.Add(c)
	}
}

// A report has all that decides the conditions.
type report struct {
	Usage
	*survey
	now    time.Time
	window time.Duration // for duplicates

	reserveBytes, spareBytes int64
	isShort, isLeader        bool
	inCluster, hasRefused    bool
	deadLettersDeletedAt     time.Time
}

func (r *report) conditions() (list []condition.Condition) {
	effect := "sends are refused"
	if !r.isLeader {
		effect = "this follower could not take over from the leader"
	}
	isLow := r.TotalBytes > 0 && (float64(r.TotalBytes-r.FreeBytes) > nearShare*float64(r.TotalBytes) || r.spareBytes < r.TotalBytes/lowPart)
	switch {
	case r.isShort:
		return append(list, r.withAdvice(condition.StorageFull, r.largest(), "The disk is full, so "+effect+"."))
	case r.Full:
		return append(list, r.withLimitAdvice(condition.StorageFull, "The data is at the server's limit, so "+effect+"."))
	case isLow:
		cause := fmt.Sprintf("The disk has only %s free of %s, and sends are refused after %s more.",
			phrase.Bytes(r.FreeBytes), phrase.Bytes(r.TotalBytes), phrase.Bytes(r.spareBytes))
		if r.hasRefused {
			cause += " Some were refused within the last minute."
		}
		list = append(list, r.withAdvice(condition.StorageLow, r.largest(), cause))
	case r.inCluster && r.spareBytes < r.stateBytes:
		list = append(list, r.withoutSnapshotRoom())
	case r.LimitBytes > 0 && float64(r.DataBytes) > nearShare*float64(r.LimitBytes):
		list = append(list, r.atLimit())
	}
	if f := r.forecast; f != nil && f.hasLasted && f.left <= noticeTime {
		c := r.withAdvice(condition.StorageFilling, f.cause, fmt.Sprintf("The data grows by %s a day, so the disk will be full on %s.",
			phrase.Bytes(f.BytesPerDay), f.FullAt.UTC().Format("2006-01-02 at about 15:04 UTC")))
		c.IsMinor = f.left > warningTime
		list = append(list, c)
	}
	return list
}

// atLimit returns the condition of a server that accepts sends at its limit. That is healthy, unless it loses
// more than old history.
func (r *report) atLimit() condition.Condition {
	at := "The data is at --max-data-bytes " + phrase.Bytes(r.LimitBytes)
	fits := r.historyThatFits()
	switch {
	case r.deletesDeadLetters():
		return r.withLimitAdvice(condition.StorageLow, at+", and the oldest dead letters are deleted.")
	case r.sizes.Pending > r.DataBytes/2:
		return r.withLimitAdvice(condition.StorageLow, at+", mostly with pending deliveries, so sends will be refused if more of them wait.")
	case r.hasRefused:
		return r.withLimitAdvice(condition.StorageLow, at+", and sends were refused within the last minute.")
	case fits > 0 && fits < r.window:
		needed := int64(float64(r.LimitBytes) * float64(r.window) / float64(fits))
		needed += needed / 4
		otherwise := "with a disk for"
		if needed <= r.fittingLimit() {
			otherwise = "with"
		}
		return condition.Condition{
			Kind: condition.StorageLow,
			Cause: fmt.Sprintf("%s, which holds only %s of history. A send that is repeated after that is delivered again, although --idempotency-window is %s.",
				at, phrase.Duration(fits), phrase.Duration(r.window)),
			Advice: fmt.Sprintf("Restart the server with --idempotency-window %s, or %s --max-data-bytes %s.", durationValue(fits/2), otherwise, sizeValue(needed)),
		}
	case fits > 0:
		at += ", which holds about " + phrase.Duration(fits) + " of history"
	}
	return condition.Condition{Kind: condition.StorageAtLimit, Cause: at + ". Older finished deliveries and messages are deleted early."}
}

func (r *report) deletesDeadLetters() bool { return r.now.Sub(r.deadLettersDeletedAt) < deletionTime }

// historyThatFits returns for how long the largest account's history reaches back at the limit, or 0 if that is unknown.
func (r *report) historyThatFits() time.Duration {
	history := r.sizes.History()
	if r.sizes.HistorySince.IsZero() || history == 0 {
		return 0
	}
	unused := max(r.LimitBytes-r.DataBytes, 0)
	return time.Duration(float64(r.now.Sub(r.sizes.HistorySince)) * min(float64(history+unused)/float64(history), 2))
}

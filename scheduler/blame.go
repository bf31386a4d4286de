package scheduler

const (
	// minErredPace is the lowest pace that Erred causes. If attempts still err there, the load is
	// not the cause.
	minErredPace = startPace / 10
	// blameSuspects is how many suspects must err in a row, each after the success of another
	// delivery, to show that they are the cause.
	blameSuspects = 12
	// minBlame keeps scattered successes of retries from slowing a URL down again and again.
	minBlame = 10_000 // ms
)

// blame tracks what causes a URL's Erred verdicts. If it is the receiver's load, they are refusals
// and lower the pace. If it is the deliveries, the pacer counts them as successes: otherwise
// deliveries that the receiver cannot process would slow down those that it can.
type blame struct {
	since     Time  // when the deliveries were blamed; 0: the load is
	suspects  uint8 // that count toward blameSuspects
	succeeded bool  // another delivery has succeeded since the last of those
}

func (b *blame) isOnDeliveries() bool { return b.since != 0 }

// assignBlame compares suspects with other deliveries, since load would fail both alike. A suspect
// has failed before, or is overtaken by the URL's tail. It reports whether the deliveries are cleared.
func (p *pacer) assignBlame(class Class, isOvertaken bool, v Verdict, now Time) (areCleared bool) {
	switch b, isSuspect := &p.blame, class != Fresh || isOvertaken; {
	case !isSuspect:
		b.succeeded = b.succeeded || v == Healthy
	case v == Erred && b.succeeded && !b.isOnDeliveries():
		b.succeeded = false
		b.suspects++
		if b.suspects == blameSuspects {
			p.blameDeliveries(now)
		}
	case v == Healthy && !b.isOnDeliveries():
		b.suspects = 0
	case v == Healthy && class != Fresh && now-b.since >= minBlame:
		*b = blame{}
		return true
	}
	return false
}

// blameDeliveries stops counting Erred as a refusal, and raises the level again.
func (p *pacer) blameDeliveries(now Time) {
	p.blame = blame{since: now}
	p.chance, p.assumeLimit, p.erred = 0, false, false
	p.begin(climbing, now)
}

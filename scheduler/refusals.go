package scheduler

import "math"

const (
	// ordinaryChance is the share of failures that a receiver may have without any limit. It takes
	// about twice that share to begin a pace.
	ordinaryChance = 0.05
	// minChance replaces it once a limit is known. With 0.01, a token bucket of 1/s refuses 10 % of the
	// attempts instead of 7.
	minChance = 0.003
	// alarm is the log-likelihood ratio at which refusals are attributed to a limit. A false alarm
	// occurs at most once in e^12 = 160,000 attempts.
	alarm = 12
	// decision is the threshold for follow-up tests, where errors are cheap: one in e^5 = 150.
	decision = 5
)

// A refusalTest decides whether a destination refuses a low or a high share of its attempts.
//
// It is a sequential probability ratio test (Wald, 1945), which ends as soon as the evidence
// suffices. That takes two refusals if there were none before, or a hundred attempts if half are
// normally refused.
type refusalTest struct {
	low, high float32 // refusal rates of the two hypotheses
	score     float32 // log-likelihood ratio of high to low
	attempts  uint16  // since the score was 0
	refused   uint16  // refusals among those attempts
}

// newRefusalTest returns a test of the baseline refusal rate against a slightly higher one. Unless
// it is strict, it ignores the few failures of an ordinary receiver.
func newRefusalTest(chance float32, isStrict bool) refusalTest {
	low := max(chance, minChance)
	t := refusalTest{low: low, high: 1.3*low + 0.02}
	if !isStrict {
		t.low, t.high = max(t.low, ordinaryChance), max(t.high, 3*ordinaryChance)
	}
	return t
}

// suspectExcess sets the high rate for a destination that gets 1+excess times its limit.
func (t *refusalTest) suspectExcess(excess float32) { t.high = t.low + (1-t.low)*excess/(1+excess) }

// observe adds an attempt. Unless the test is two-sided, it only watches for the high rate, and
// starts anew when the score falls to 0.
func (t *refusalTest) observe(r *result, twoSided bool) {
	add(&t.attempts)
	if r.ok {
		t.score += t.successScore()
	} else {
		add(&t.refused)
		t.score += float32(math.Log(float64(t.high / t.low)))
		if r.retryAfter > 0 {
			t.score += alarm // Retry-After is explicit evidence of a limit
		}
	}
	if twoSided {
		t.score = max(t.score, -decision)
	} else if t.score <= 0 {
		t.score, t.attempts, t.refused = 0, 0, 0
	}
}

func (t *refusalTest) successScore() float32 {
	return float32(math.Log(float64((1 - t.high) / (1 - t.low))))
}

// evidence returns the score assuming that all attempts in flight succeed. This corrects for
// refusals arriving sooner than successes.
func (t *refusalTest) evidence(r *result) float32 {
	return t.score + float32(r.inFlight)*t.successScore()
}

// reached reports whether both the score and the evidence have reached a threshold.
func (t *refusalTest) reached(threshold float32, r *result) bool {
	return t.score >= threshold && t.evidence(r) >= threshold
}

// information returns the expected evidence per attempt if the low refusal rate is true: the
// Kullback-Leibler divergence.
func (t *refusalTest) information() float32 {
	low, high := float64(t.low), float64(t.high)
	return float32(low*math.Log(low/high) + (1-low)*math.Log((1-low)/(1-high)))
}

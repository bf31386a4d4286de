package dispatch

import (
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/transport"
)

func TestBackoffFollowsRetryAfterOnlyIfPolicyRespectsIt(t *testing.T) {
	ended := time.Date(2026, 6, 10, 14, 0, 0, 0, time.UTC)
	res := transport.Result{RetryAfter: 5000 * time.Second, HasRetryAfter: true}
	for name, c := range map[string]struct {
		policy delivery.Policy
		want   time.Duration
	}{
		"beyond the longest delay": {delivery.Policy{Jitter: delivery.NoJitter, RespectRetryAfter: true}, res.RetryAfter},
		"without jitter":           {delivery.Policy{Jitter: delivery.FullJitter, RespectRetryAfter: true}, res.RetryAfter},
		"not respected":            {delivery.Policy{Jitter: delivery.NoJitter}, time.Minute},
	} {
		c.policy.BaseDelay, c.policy.MaxDelay = time.Minute, time.Hour
		due, _ := backoff{}.next(c.policy, 1, &res, ended)
		if got := due.Sub(ended); got != c.want {
			t.Errorf("%s: the retry is due after %s, want %s", name, got, c.want)
		}
	}
}

func TestBackoffWithFullJitterDrawsEachDelay(t *testing.T) {
	ended := time.Date(2026, 6, 10, 14, 0, 0, 0, time.UTC)
	policy := delivery.Policy{Jitter: delivery.FullJitter, BaseDelay: time.Minute, MaxDelay: time.Hour}
	shortest, longest := time.Hour, time.Duration(0)
	for range 200 {
		due, _ := backoff{}.next(policy, 1, &transport.Result{}, ended)
		shortest, longest = min(shortest, due.Sub(ended)), max(longest, due.Sub(ended))
	}
	// A uniform distribution fails this check with a probability below 1e-24.
	if shortest < 0 || shortest > 15*time.Second || longest < 45*time.Second || longest > time.Minute {
		t.Errorf("the delays are from %s to %s, want them spread over a minute", shortest, longest)
	}
}

func TestScheduleDelay(t *testing.T) {
	s := Schedule{10 * time.Second, time.Hour}
	timeout := transport.Result{Code: transport.CodeTimeout}
	after := func(d time.Duration) transport.Result { return transport.Result{RetryAfter: d, HasRetryAfter: true} }
	for name, c := range map[string]struct {
		failures int
		result   transport.Result
		random   float64
		want     time.Duration // 0: no retry
	}{
		"earliest":                    {1, transport.Result{}, 0, 8 * time.Second},
		"latest":                      {1, transport.Result{}, 0.999999, 12 * time.Second},
		"exhausted":                   {3, after(time.Second), 0.5, 0},
		"timeout":                     {1, timeout, 0, 48 * time.Second},
		"timeout before a long delay": {2, timeout, 0.5, time.Hour},
		"short Retry-After":           {1, after(time.Second), 0.5, 10 * time.Second},
		"fitting Retry-After":         {1, after(15 * time.Second), 0.5, 15 * time.Second},
		"jitter before Retry-After":   {1, after(15 * time.Second), 0, 15 * time.Second},
		"jitter before a short one":   {1, after(9 * time.Second), 0, 9 * time.Second},
		"jitter after Retry-After":    {1, after(15 * time.Second), 0.999999, 18 * time.Second},
		"long Retry-After":            {1, after(time.Hour), 0, 16 * time.Second},
	} {
		if got, ok := s.delay(c.failures, &c.result, c.random); got.Round(time.Millisecond) != c.want || ok != (c.want != 0) {
			t.Errorf("%s: %s, %t; want %s", name, got, ok, c.want)
		}
	}
}

func TestFormulaDelay(t *testing.T) {
	wish := transport.Result{RetryAfter: 20 * time.Hour, HasRetryAfter: true}
	for _, c := range []struct {
		expression string
		failures   int
		result     transport.Result
		respects   bool
		want       time.Duration
	}{
		{failures: 1, want: 12182 * time.Millisecond},
		{failures: 2, want: 148413 * time.Millisecond},
		{failures: 3, want: 1808042 * time.Millisecond},
		{failures: 4, want: 22026466 * time.Millisecond},
		{failures: 5, want: 24 * time.Hour},
		{failures: 1, result: wish, respects: true, want: 20 * time.Hour},
		{expression: "1000 * retried", failures: 1, want: 0},
		{expression: "1000 * retried", failures: 4, result: wish, want: 3 * time.Second},
	} {
		var rec delivery.Record
		rec.QStash.Enabled, rec.Policy.RespectRetryAfter, rec.RetryDelay = true, c.respects, c.expression
		f := formulaOf(&rec)
		ended := time.UnixMilli(1 << 40)
		if due, _ := f.next(rec.Policy, c.failures, &c.result, ended); due.Sub(ended) != c.want {
			t.Errorf("%q after %d failures: %s, want %s", c.expression, c.failures, due.Sub(ended), c.want)
		}
	}
}

func TestShortRetryAfterDecidesLateRetriesOnlyOfQStashMessages(t *testing.T) {
	const asked, planned = time.Second, time.Minute
	var send, job delivery.Record
	send.RetryDelay, job.RetryDelay, job.QStash.Enabled = "60000", "60000", true
	policy := delivery.Policy{MaxAttempts: 25, Backoff: delivery.Fixed, Jitter: delivery.NoJitter, BaseDelay: planned, MaxDelay: planned, RespectRetryAfter: true}
	for name, c := range map[string]struct {
		retryPolicy
		afterFour, afterFive time.Duration
	}{
		"a send":              {backoff{}, asked, planned},
		"a send's expression": {new(formulaOf(&send)), asked, planned},
		"a QStash message":    {new(formulaOf(&job)), asked, asked},
		"a message":           {new(slices.Repeat(Schedule{planned}, 5)), planned, planned},
	} {
		for failures, want := range map[int]time.Duration{4: c.afterFour, 5: c.afterFive} {
			ended := time.UnixMilli(1 << 40)
			due, _ := c.next(policy, failures, &transport.Result{RetryAfter: asked, HasRetryAfter: true}, ended)
			if got := due.Sub(ended); (got - want).Abs() > want/5 { // a message has jitter
				t.Errorf("%s, after %d failures: the delay is %s, want %s", name, failures, got, want)
			}
			if pause := c.limitPause(asked, due.Sub(ended)); pause != asked {
				t.Errorf("%s, after %d failures: its URL pauses for %s", name, failures, pause)
			}
		}
	}
}

func TestWaitingMessageTakesTheLastDelaysOfALongerSchedule(t *testing.T) {
	longer := Schedule{time.Second, 2 * time.Second, 5 * time.Second, time.Minute, time.Hour, 10 * time.Hour}
	accepted, now := delivery.Policy{MaxAttempts: 4}, time.Now() // under 5s,1h,10h
	for failures, want := range map[int]time.Duration{1: time.Minute, 2: time.Hour, 3: 10 * time.Hour} {
		due, status := longer.next(accepted, failures, &transport.Result{}, now)
		if got := due.Sub(now); status != delivery.Retrying || (got-want).Abs() > want/5 {
			t.Errorf("after %d failures it is %s for %s, want about %s", failures, status, got, want)
		}
	}
}

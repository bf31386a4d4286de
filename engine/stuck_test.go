package engine

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// withIDs gives each send a path of its own.
func withIDs(c *company) func(string, ...func(*Send)) {
	n := 0
	return func(body string, changes ...func(*Send)) {
		n++
		c.submit(body, append(changes, c.toPath(fmt.Sprint("/orders/", n)))...)
	}
}

// A stuck send would have been a dead letter after 15 seconds with five attempts.
func TestStuckSendIsNamedSoonAndItsReceiverIsNotBlamed(t *testing.T) {
	const alone, blocks = `^deliveries_overdue: .*hr_\w+,? has failed \d+ times, last with HTTP 500`, `^order_blocked: The delivery hr_\w+ blocks the ordering key "order-7".* HTTP 500`
	noJitter := func(s *Send) { s.Policy.Jitter = JitterNone }
	for name, tc := range map[string]struct {
		act    act
		within int // seconds
		want   string
	}{
		"one bad payload":                 {among(fails, once), 45, alone},
		"one in twenty":                   {together(steady(4, works), among(fails, 4, noJitter)), 140, `^deliveries_overdue: `},
		"at a quiet receiver":             {together(burst(1, fails, noJitter), startingAt(20, repeated(200, burst(1, works)))), 45, alone},
		"ahead of its key, beside others": {together(blockedBy(withKey), steady(1, works)), 45, blocks},
		"ahead of its key, and alone":     {together(burst(1, fails, withKey, noJitter), steady(1, works, withKey)), 75, blocks},
	} {
		for _, w := range []way{asSend, {"ids", withIDs}} {
			t.Run(name+"/"+w.name, func(t *testing.T) {
				withCompany(t, func(c *company) {
					submit, second := w.open(c), 0
					for _, until := range []int{tc.within, 4 * 60, 4*60 + 5, 10 * 60} {
						for ; second < until; second++ {
							c.perform(func(*company, func(string, ...func(*Send)), int) { tc.act(c, submit, second) }, submit, 1)
						}
						var texts []string
						for _, found := range c.warnings() {
							texts = append(texts, found.Kind.Name+": "+found.Cause)
						}
						all := strings.Join(texts, "\n")
						if !regexp.MustCompile("(?m)"+tc.want).MatchString(all) || strings.Contains(all, "destination_failing") {
							c.t.Fatalf("after %d s, the warnings are %q", second, texts)
						}
						if until == 4*60 {
							c.interrupt()
						}
					}
				})
			})
		}
	}
}

func TestSendsThatOutlastADeployAreNotStuck(t *testing.T) {
	for _, w := range []way{asSend, {"ids", withIDs}} {
		t.Run(w.name, func(t *testing.T) {
			withCompany(t, func(c *company) {
				deploy := together(startingAt(10, downFor(50)), steady(4, works), steady(1, works, withKey), func(c *company, _ func(string, ...func(*Send)), second int) {
					if second%5 == 0 && len(c.warnings()) > 0 {
						c.t.Fatalf("after %d s, the warnings are %v", second, c.warnings())
					}
				})
				c.perform(deploy, w.open(c), 200)
			})
		})
	}
}

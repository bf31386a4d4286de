package engine

import (
	"flag"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/test/harnesstest"
)

// bulkCommand matches the commands that select pending deliveries by a filter.
var bulkCommand = regexp.MustCompile("harepost deliveries (?:list|run|change|cancel)([^`\n]*)")

// filterOf returns the filter of a command's flags.
func filterOf(t testing.TB, arguments string) (f Filter) {
	flags := flag.NewFlagSet("deliveries", flag.ContinueOnError)
	flags.Bool("keep-retries", false, "")
	flags.Bool("yes", false, "")
	flags.String("account-id", "", "")
	flags.StringVar(&f.Destination, "destination", "", "")
	flags.StringVar(&f.EventType, "event-type", "", "")
	status, until := flags.String("status", "", ""), flags.Duration("until", 0, "")
	if err := flags.Parse(strings.Fields(arguments)); err != nil || flags.NArg() > 0 {
		t.Fatalf("the test cannot read %q: %v", arguments, err)
	}
	if f.Until = time.Now().Add(-*until); *status == "retrying" {
		f.Status = StatusRetrying
	}
	return f
}

// addBystanders adds work that no advice is about: a reminder at the handler, and a postponed retry at another destination.
func (c *company) addBystanders() {
	tomorrow := time.Now().Add(24 * time.Hour)
	c.submit(works, func(s *Send) { s.Labels, s.NotBefore = []string{"bystander"}, tomorrow })
	c.submit(fails, func(s *Send) { s.Labels, s.Flow.Key = []string{"bystander"}, "other" })
	synctest.Sleep(time.Millisecond) // for its first attempt
	_, err := c.e.Jobs().StartChange(c.t.Context(), c.a, Filter{Label: "bystander"}, &Change{NextAttemptAt: tomorrow}, 0)
	c.check(err)
	synctest.Sleep(time.Second)
}

// checkAdvice fails if a command in a text selects a bystander. It returns how many deliveries they select.
func (c *company) checkAdvice(text string) (selected int) {
	for _, command := range bulkCommand.FindAllStringSubmatch(text, -1) {
		page, err := c.e.Deliveries().List(c.a, filterOf(c.t, command[1]), DeliveryID{}, 100)
		c.check(err)
		selected += len(page.Deliveries)

		f := filterOf(c.t, command[1])
		f.Label = "bystander"
		if n, err := c.e.Jobs().CountMatching(c.t.Context(), c.a, JobCancel, f); n > 0 || err != nil {
			c.t.Errorf("%s selects %d bystanders: %v", command[0], n, err)
		}
	}
	return selected
}

func TestAdviceOfEveryKindSparesOtherWork(t *testing.T) {
	withCompany(t, func(c *company) {
		c.addBystanders()
		for _, k := range condition.Kinds {
			c.checkAdvice(k.Advice)
		}
	})
}

// The advice of a warning changes nothing but the warning's subject.
func TestAdviceOfEveryFailureSelectsOnlyItsSubject(t *testing.T) {
	harnesstest.Long(t)
	repaired := lateScene{"an outage ends", allWays[2:], together(downFor(250), repeated(5, burst(1, works))), "-"}
	for _, scene := range append([]lateScene{repaired}, lateScenes...) {
		if scene.want == "" || strings.HasPrefix(scene.want, "only ") {
			continue
		}
		t.Run(scene.name, func(t *testing.T) {
			withCompany(t, func(c *company) {
				c.addBystanders()
				c.perform(scene.act, scene.ways[0].open(c), 7*60)
				texts := c.messages()
				list, _ := describeConditions(c.e, c.a)
				for _, found := range list {
					if step := found.Show(&condition.Scope{Operator: true}, c.a.String()).NextStep; found.Subject.ID != "flow:other" && step.Command != nil {
						texts = append(texts, step.Text, *step.Command)
					}
				}
				all := strings.Join(texts, "\n")
				// A delivery that blocks its order is named by its id. Its jitter decides whether a bulk command follows.
				needsCommand := strings.Contains(all, "has failed") && !strings.Contains(all, "deliveries get hr_")
				if c.checkAdvice(all) == 0 && (bulkCommand.MatchString(all) || needsCommand) {
					c.t.Errorf("no command selects the failed deliveries:\n%s", all)
				}
			})
		})
	}
}

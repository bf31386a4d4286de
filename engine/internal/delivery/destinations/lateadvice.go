package destinations

import (
	"cmp"
	"fmt"

	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/scheduler"
)

// RetryCommand begins the command that retries failed deliveries early. A filter for the subject must
// follow. The status keeps it from sending delayed work.
const RetryCommand = "deliveries run --keep-retries --status retrying"

// advise sets the next step of a warning whose oldest delivery is f. growth is the backlog's, per second.
func (r *Reporter) advise(late *Late, f *finding, v *scheduler.LaneView, growth float64) {
	c := &late.Condition
	factor := 2.0
	if v.Throughput > 0 {
		factor = max(headroom*(1+growth/v.Throughput), factor)
	}
	switch f.cause {
	case keepsFailing, behindFailingHead:
		c.Command = condition.Command("deliveries list --status retrying --until 5m --destination", c.Subject.ID)
		c.Advice = "Repair the receiver, and then use `" + condition.Command(RetryCommand+" --until 5m --destination", c.Subject.ID) + "`."
	case atConfiguredRate, atConfiguredParallelism:
		c.Command = r.raiseLimit(late, f, v, factor)
		c.Advice = "Raise that limit, if the receiver can handle more. If your sends set the limit, raise it there."
	case behindHead:
		if c.Command = r.widenQueue(f, factor); c.Command != "" {
			c.Advice = "Raise the queue's parallelism, unless its deliveries must arrive strictly in order. Otherwise make the receiver faster."
		}
	}
	c.Command = cmp.Or(c.Command, condition.Command("destinations get", c.Subject.ID))
}

// raiseLimit returns the command that multiplies the configured limit at which f waits, or "".
func (r *Reporter) raiseLimit(late *Late, f *finding, v *scheduler.LaneView, factor float64) string {
	subject := &late.Condition.Subject
	ofLane, _ := r.core.State().Directory().Setting(f.lane)
	ofURL := r.settingOfURL(f)
	flag, laneLimit, urlLimit, maxLimit := "rate", v.Limits.Rate, ofURL.Rate, float64(lane.MaxRate)
	if f.cause == atConfiguredParallelism {
		flag, laneLimit, urlLimit, maxLimit = "parallelism", float64(v.Limits.Parallelism), float64(ofURL.Parallelism), lane.MaxParallelism
	}
	limit := minNonZero(laneLimit, urlLimit)
	raised := fmt.Sprintf("--%s %d", flag, roundUp(min(limit*factor, maxLimit)))
	if limit*factor < 1 { // a rate of a few a minute
		raised = fmt.Sprintf("--rate %.2g", limit*factor)
	}
	switch {
	case limit == urlLimit:
		target, _ := splitURL(f.lane.Account, ofURL.Name)
		return condition.Command("destinations set "+raised+" --path "+phrase.Word(target.URI), lane.HostName(&target).Text)
	case f.cause == atConfiguredParallelism || limit == ofLane.Rate:
		return condition.Command("destinations set "+raised, subject.ID)
	case subject.App.ID != "": // the rate is the endpoint's or its application's
		return condition.Command("endpoints update "+raised, subject.App.ID, fanout.EndpointPrefix.Format(late.Endpoint))
	}
	return ""
}

// widenQueue returns the command that multiplies the parallelism of the queue in which f waits, or "".
func (r *Reporter) widenQueue(f *finding, factor float64) string {
	var q lane.Queue
	var exists bool
	_ = r.core.Read(func(st *state.State) (err error) { // the queues' own check reports an error
		q, exists, err = st.Queues().Get(f.lane.Account, f.row.Queue)
		return err
	})
	if !exists || q.Parallelism == lane.MaxQueueParallelism {
		return ""
	}
	parallelism := roundUp(min(float64(q.Parallelism)*factor, lane.MaxQueueParallelism))
	return condition.Command(fmt.Sprint("queues set --parallelism ", parallelism), q.Name)
}

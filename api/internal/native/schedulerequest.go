package native

import (
	"cmp"
	"errors"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/internal/weburl"
)

// MaxDescriptionChars is the maximum length of a schedule's description.
const MaxDescriptionChars = 255

// A scheduleRequest has the fields of a body; nil stands for omitted.
type scheduleRequest struct {
	id                      string
	whole                   bool // it replaces the schedule
	cron, zone, description *string
	paused, skipIfPending   *bool
	send, sendChange        []byte
	warnings                *jsondec.Warnings

	// A body may be the copy of a schedule, as the API has shown it.
	isCopy         bool
	target, method string // which it has beside its send
	bodyBytes      int

	old    engine.Schedule // what the request changes; zero for a new schedule
	source engine.Schedule // what the body is a copy of, or else old
}

func (h *Handlers) readSchedule(c *web.Call, id string, whole bool) (q *scheduleRequest, err error) {
	in := c.Body()
	q = &scheduleRequest{
		id: id, whole: whole,
		cron:          in.Field("cron").OptText(),
		zone:          in.Field("timezone").OptText(),
		description:   in.Field("description").OptText(),
		paused:        in.Field("paused").OptBool(),
		skipIfPending: in.Field("skip_if_pending").OptBool(),
		send:          in.Field("send").RawObject(),
		sendChange:    in.Field("send_change").RawObject(),
		isCopy:        in.Shown("created_at").Given() || in.Shown("body_bytes").Given(),
	}
	in.Suggest(sendreq.SendPaths("send")...)
	if q.description != nil {
		in.Check(problem.CheckText("description", *q.description, 0, MaxDescriptionChars))
	}
	find := func(id string) engine.Schedule {
		s, err := h.Engine.Schedules().Get(h.Context, c.Account, id, engine.ScheduleReadOptions{Body: q.send != nil})
		if !errors.Is(err, engine.ErrNotFound) {
			in.Check(err)
		}
		return s
	}
	q.old = find(id)
	q.source = q.old
	if other := in.Shown("id").Text(); other != "" && other != id {
		q.source = find(other)
		if q.isCopy = q.isCopy || q.source.ID != "" && q.send != nil && !c.HTTP.IsPost(); !q.isCopy && (q.source.ID == "" || c.HTTP.IsPost()) {
			in.Check(problem.RefusedValue("id", other, "only the path names a schedule; leave it out, or use PUT /v1/schedules/{id}"))
		}
	}
	if q.isCopy {
		in.Accept(scheduleMembers...)
		q.target, q.method, q.bodyBytes = in.Shown("target").Text(), in.Shown("method").Text(), in.Shown("body_bytes").AnyInt()
	}
	switch q.warnings, err = in.Finish(); {
	case err != nil:
	case whole && q.cron == nil:
		err = problem.Missing("cron", "a string")
	case whole && q.send == nil:
		err = problem.Missing("send", "an object like the body of POST /v1/send")
	case q.send != nil && q.sendChange != nil:
		err = problem.Refused("send_change", "there is a send beside it; give one of them")
	}
	return q, err
}

// applyTo stores all fields but the send.
func (q *scheduleRequest) applyTo(s *engine.ScheduleSettings) {
	if q.whole {
		*s = engine.ScheduleSettings{Paused: s.Paused}
	} else if q.cron != nil && !cron.NamesZone(*q.cron, s.Zone) && cron.NamesZone(s.Cron, "") {
		if old, err := cron.Parse(s.Cron, ""); err == nil { // the zone outlasts the expression that named it
			s.Zone = old.Zone().String()
		}
	}
	s.Cron, s.Zone, s.Description = *cmp.Or(q.cron, &s.Cron), *cmp.Or(q.zone, &s.Zone), *cmp.Or(q.description, &s.Description)
	s.Paused, s.SkipIfPending = *cmp.Or(q.paused, &s.Paused), *cmp.Or(q.skipIfPending, &s.SkipIfPending)
}

// checkRepeatedFields refuses a copy whose target or method was edited beside its send, instead of in it.
func (q *scheduleRequest) checkRepeatedFields(send *engine.ScheduledSend) error {
	was := &q.source.Send
	will := cmp.Or(send, &q.old.Send)
	target := weburl.Unmask(q.target, was.Target.URL, will.Target.URL)
	switch {
	case q.source.ID == "": // it may come from another server
	case target != "" && target != showScheduledTarget(was) && target != showScheduledTarget(will):
		return problem.RefusedValue("target", q.target, "it only repeats send.target; change that instead")
	case q.method != "" && q.method != was.Method && q.method != will.Method:
		return problem.RefusedValue("method", q.method, "it only repeats send.method; change that instead")
	}
	return nil
}

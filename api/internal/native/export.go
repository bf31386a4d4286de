package native

import (
	"net/url"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/phrase"
)

const (
	// A part of an export ends with the page that reaches exportPartBytes, or after exportPartPages in which little
	// has matched. It ends within a page only at twice that size, because the page's rest is read again.
	exportPartBytes, exportPartPages = 512 << 10, 50

	// maxExportWait is how far ended_until may be ahead, as from a client's clock. The export waits until then.
	maxExportWait = 5 * time.Second
)

// milliTime formats a time in UTC with three decimals. Package time has a fast path only for RFC3339.
func milliTime(t time.Time) string {
	var buf [32]byte
	b, ms := t.UTC().AppendFormat(buf[:0], time.RFC3339), t.Nanosecond()/1e6
	return string(append(b[:len(b)-1], '.', byte('0'+ms/100), byte('0'+ms/10%10), byte('0'+ms%10), 'Z'))
}

// exportDeliveries handles a part of GET /v1/deliveries/export; see web.InParts.
func (h *Handlers) exportDeliveries(c *web.Call) error {
	x, after, err := h.readExport(c)
	if err != nil {
		return err
	}
	if x.Payload && !c.IsLaterPart() {
		e := audit.New(c.Account, audit.DeliveriesExported, "", "")
		e.Changes.Value("ended_since", "", string(c.HTTP.QueryArgs().Peek("ended_since")))
		e.Changes.Value("ended_until", "", milliTime(x.Ended.Until))
		c.Note(e)
	}
	w, isDone := exportWriter{call: c, viewer: c.Caller, withPayload: x.Payload, appUIDs: make(map[fanout.ID]string)}, false
	w.viewer.NoPayloads, w.lines = !x.Payload, c.PartBuffer()
	for page := 0; page < exportPartPages && len(w.lines) < exportPartBytes && !isDone; page++ {
		if after, err = h.Engine.Deliveries().ExportPage(c.Context, x, after, w.add); err != nil {
			return err
		}
		isDone = after.IsZero()
	}
	if isDone {
		lost, err := h.Engine.Deliveries().LostUntil(x)
		switch {
		case err != nil:
			return err
		case lost.IsZero():
		case len(w.lines) == 0:
			return errExportIncomplete(lost)
		default: // the next part has only that error
			after, isDone = w.last, false
		}
	}
	if !isDone {
		c.ContinueWith(url.Values{"cursor": {after.String()}, "ended_until": {milliTime(x.Ended.Until)}})
	}
	c.HTTP.SetContentType("application/x-ndjson")
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	c.HTTP.Response.SetBodyRaw(w.lines)
	return nil
}

func errExportIncomplete(lost time.Time) error {
	return &problem.Problem{
		Status:  fasthttp.StatusGone,
		Message: "a part of the period is deleted",
		Detail: "retention or --max-data-bytes has deleted deliveries that may have ended as late as " + milliTime(lost) +
			"; the export has all others. Export sooner, or keep the history for longer",
	}
}

// readExport reads the query of an export, and the id after which it begins.
func (h *Handlers) readExport(c *web.Call) (x *engine.Export, after engine.DeliveryID, err error) {
	x = new(engine.Export)
	var f filter
	for k, v := range c.HTTP.QueryArgs().All() {
		switch name, value := string(k), string(v); name {
		case "ended_since":
			x.Ended.Since, err = jsondec.ParseTime(name, value)
		case "ended_until":
			x.Ended.Until, err = jsondec.ParseTime(name, value)
		case "cursor":
			if after, err = engine.ParseDeliveryID(value); err != nil {
				err = problem.Invalid(name, problem.Quote(v), "the queue_id in the last line that has arrived")
			}
		default:
			if value != "" {
				err = f.setOfList(name, value)
			}
		}
		if err != nil {
			return nil, after, err
		}
	}
	warnings := jsondec.Warnings{Limit: h.MaxWarnings}
	f.warnIfEmpty(&warnings)
	if texts := warnings.Texts(); len(texts) > 0 { // an empty file could not say so
		return nil, after, problem.Refused("filter", texts[0])
	}
	if f.Pending || f.Status != 0 && !f.Status.Final() {
		return nil, after, problem.RefusedValue("status", string(c.HTTP.QueryArgs().Peek("status")), "an export has only deliveries that have ended; list the pending ones")
	}
	if x.Payload, err = includesPayload(c); err == nil {
		err = h.resolve(c, &f)
	}
	if err == nil {
		err = h.awaitEnd(c, x)
	}
	x.Account, x.Filter = f.account, f.Filter
	return x, after, err
}

// awaitEnd checks an export's period, and waits until it has passed.
func (h *Handlers) awaitEnd(c *web.Call, x *engine.Export) error {
	now, p := h.Engine.Now(), &x.Ended
	if p.Until.IsZero() {
		p.Until = now
	}
	p.Since, p.Until = p.Since.Truncate(time.Millisecond), p.Until.Truncate(time.Millisecond)
	if text := phrase.EmptyPeriod("ended_since", p.Since, "ended_until", p.Until); text != "" {
		return problem.Refused("ended_since", text)
	}
	if p.Until.Sub(now) > maxExportWait {
		return problem.RefusedValue("ended_until", string(c.HTTP.QueryArgs().Peek("ended_until")),
			"the period must be over, and the server's time is "+now.UTC().Format(time.RFC3339))
	}
	select {
	case <-time.After(p.Until.Sub(now)):
		return nil
	case <-c.Context.Done():
		return c.Context.Err()
	}
}

// An exportWriter collects the lines of a part.
type exportWriter struct {
	call        *web.Call
	viewer      web.Caller
	withPayload bool

	line    exportedJSON // reused
	lines   []byte
	last    engine.DeliveryID
	appUIDs map[fanout.ID]string // by endpoint
}

// add appends a line, and reports whether the part has space for more.
func (w *exportWriter) add(d engine.Exported) bool {
	v := &w.line
	*v = exportedJSON{
		ID: d.ID.String(), Status: d.Status.String(), Target: w.viewer.ShowURL(d.Target), Method: d.Method,
		CreatedAt: milliTime(d.CreatedAt), EndedAt: milliTime(d.EndedAt),
		LastStatus: jsonenc.OrNull(d.LastStatus), Cause: jsonenc.OrNull(d.Cause()), IdempotencyKey: jsonenc.OrNull(d.IdempotencyKey),
		Labels: d.Labels, FlowKey: d.FlowKey, Queue: d.Queue, ScheduleID: d.ScheduleID, CallbackOf: d.CallbackOf,
		KeyID: showMaker(d.KeyID), Metadata: d.Metadata,
		Attempts: v.Attempts[:0],
	}
	for i := range d.Attempts {
		v.Attempts = append(v.Attempts, view.ShowAttempt(&w.viewer, w.viewer.Scope == web.Full, &d.Attempts[i], d.Target))
	}
	if m := &d.Message; m.ID.IsZero() {
		v.OrderingKey = d.OrderingKey
	} else {
		v.Message, v.EventID, v.EventType = fanout.MessagePrefix.Format(fanout.IDOf(m.ID)), d.EventID, m.EventType
		v.App, v.Endpoint, v.AppUID = fanout.AppPrefix.Format(m.App), fanout.EndpointPrefix.Format(m.Endpoint), w.appUID(d.Delivery)
	}
	if w.withPayload {
		w.lines = jsonenc.Append(w.lines, v, showPayload(&w.viewer, d.Delivery))
	} else {
		w.lines = v.appendTo(w.lines)
	}
	w.lines, w.last = append(w.lines, '\n'), d.ID
	return len(w.lines) < 2*exportPartBytes
}

func (w *exportWriter) appUID(d *engine.Delivery) string {
	uid, isKnown := w.appUIDs[d.Message.Endpoint]
	if isKnown {
		return uid
	}
	if c := w.call.Engine.Customers().OfEndpoint(d.Account, d.Message.App, d.Message.Endpoint); c != nil {
		uid = c.App.UID
	}
	w.appUIDs[d.Message.Endpoint] = uid
	return uid
}

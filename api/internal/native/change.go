package native

import (
	"context"
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/bodytext"
	"github.com/harepost/harepost/internal/phrase"
)

// runDelivery handles POST /v1/deliveries/{id}/run, and returns 202 with the delivery.
func (h *Handlers) runDelivery(c *web.Call) error {
	in := c.OptionalBody()
	change := engine.Change{NextAttemptAt: h.Engine.Now(), CountsRunning: true, KeepRetries: in.Field("keep_retries").Bool()}
	return h.controlOne(c, in, fasthttp.StatusAccepted, func(_ context.Context, a engine.AccountID, id engine.DeliveryID) (engine.Delivery, error) {
		return h.Engine.Jobs().Change(c.Context, a, id, &change)
	})
}

// changeDelivery handles PATCH /v1/deliveries/{id}.
func (h *Handlers) changeDelivery(c *web.Call) error {
	id, err := engine.ParseDeliveryID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	old, _ := h.Engine.Delivery(h.Context, c.Account, id, engine.ReadOptions{}) // Change reports any error
	change, warnings, err := h.readChange(c, c.HTTP.PostBody(), old.QStash.Enabled || old.ScheduleID != "" && old.CallbackOf == "", old.Target)
	if err != nil {
		return err
	}
	d, err := h.Engine.Jobs().Change(c.Context, c.Account, id, change)
	if err != nil {
		return err
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, showDelivery(c, &d), showOrdering(&d), warnings)
}

type changeCountJSON struct {
	DryRun  bool   `json:"dry_run"`
	Matched int64  `json:"matched"`
	Skipped int64  `json:"skipped" schema:"minimum: 0, examples: [2]"` // For a change: how many of the matches it does not fit
	Reason  string `json:"skip_reason,omitzero"`                       // The newest of those, and why
	AsOf    string `json:"as_of,omitzero"`
}

// changeDeliveries handles POST /v1/deliveries/change. It responds like startJob.
func (h *Handlers) changeDeliveries(c *web.Call) error {
	k := newBulkRequest(engine.JobChange)
	if err := k.read(c.Body()); err != nil {
		return err
	}
	if k.change == nil {
		return problem.Missing("change", `an object, such as {"delay_ms":0}`)
	}
	change, warnings, err := h.readChange(c, k.change, false, "")
	if err != nil {
		return err
	}
	change.Text = string(bodytext.NormalJSON(k.change))
	if status := k.filter.Status; status.Dead() && !change.Replay {
		return problem.Invalid("status", problem.Quote([]byte(status.String())), k.statuses())
	}
	if err := h.resolve(c, &k.filter); err != nil {
		return err
	}
	if err := h.warnOfSchedules(c.Account, change, warnings); err != nil {
		return err
	}
	k.filter.warnIfEmpty(warnings)
	if c.AsksDryRun() {
		if err := h.beginDryRun(c, &k.filter); err != nil {
			return err
		}
		n, err := h.Engine.Jobs().CountChanges(h.Context, c.Account, k.filter.Filter, change)
		if err != nil {
			return err
		}
		if n.Early > 0 {
			warnings.Warn(phrase.Plural(n.Early, "of the deliveries has not been tried and is", "of the deliveries have not been tried and are") +
				" not due yet: to leave delayed sends as they are, select only the status retrying")
		}
		return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, changeCountJSON{true, n.Matched, n.Skipped, c.Caller.ShowText(n.Reason, ""), k.filter.showAsOf()}, warnings)
	}
	j, err := h.Engine.Jobs().StartChange(c.Context, c.Account, k.filter.Filter, change, k.rate)
	if err != nil {
		return explainJobLimit(err)
	}
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusAccepted, showJob(c, &j), warnings)
}

// warnOfSchedules warns if schedules would continue to send to the prefix that a change replaces.
func (h *Handlers) warnOfSchedules(a engine.AccountID, change *engine.Change, w *jsondec.Warnings) error {
	if change.From.Host == "" {
		return nil
	}
	n, first, err := h.Engine.Schedules().Matching(a, change)
	if n > 0 {
		w.Warn(fmt.Sprintf("schedules still send to the old prefix, %d in all: change each, as with `harepost schedules set %s --from OLD --to NEW`", n, first))
	}
	return err
}

var errChangeNeedsPayloads = &problem.Problem{
	Status:  fasthttp.StatusForbidden,
	Message: "this key is barred from payloads",
	Detail:  "a new target or new headers could reveal them; use a key that may read them",
}

// readChange reads a change that the caller may make. The route's scope covers only a new time.
func (h *Handlers) readChange(c *web.Call, body []byte, isJob bool, oldTarget string) (*engine.Change, *jsondec.Warnings, error) {
	change, warnings, err := h.Sends.ReadChange(c.Account, body, isJob, oldTarget, h.Engine.Now())
	if err == nil && change.ChangesSend() {
		err = c.Caller.Require(web.Full)
	}
	if err == nil && change.ChangesRequest() && c.Caller.NoPayloads {
		err = errChangeNeedsPayloads
	}
	return &change, &warnings, err
}

// changeJSON is the change of a job, with the names of its headers.
type changeJSON struct {
	// The whole new URL
	Target string      `json:"target,omitzero" schema:"maxLength: 65536"`
	Prefix *prefixJSON `json:"replace_prefix,omitzero"`
	// The names of the headers that are set
	SetHeaders []string `json:"set_headers,omitzero" schema:"items: {maxLength: 16384}, maxItems: 65"`
	// The names of the headers that are removed
	RemoveHeaders []string `json:"removed_headers,omitzero" schema:"items: {maxLength: 16384}, maxItems: 64"`
	// The fields of the policy that are set
	PolicyFields []string `json:"delivery_fields,omitzero" schema:"items: {maxLength: 16384}, maxItems: 8"`
	// The time of the next attempts
	NotBefore time.Time `json:"not_before,omitzero"`
	// The new expiry
	ExpiresAt time.Time `json:"expires_at,omitzero"`
	// The expiry is removed.
	NeverExpires bool `json:"never_expires,omitzero"`
	// Dead letters are changed too, and replayed.
	Replay bool `json:"replay,omitzero"`
	// The attempts are manual ones, which use up no planned retry.
	KeepRetries bool `json:"keep_retries,omitzero" schema:"examples: [true]"`
}

type prefixJSON struct {
	From string `json:"from" schema:"format: uri, maxLength: 2048"` // An origin, or an origin with whole segments of a path; no query.
	To   string `json:"to" schema:"format: uri, maxLength: 2048"`   // Its replacement; no query.
}

func showChange(to *web.Caller, c *engine.Change) *changeJSON {
	v := &changeJSON{
		Target: to.ShowURL(c.Target.URL), RemoveHeaders: c.RemoveHeaders, PolicyFields: c.PolicyFields,
		NotBefore: c.NextAttemptAt, ExpiresAt: c.ExpiresAt, NeverExpires: c.SetsExpiry && c.ExpiresAt.IsZero(), Replay: c.Replay,
		KeepRetries: c.KeepRetries,
	}
	if c.From.Host != "" {
		v.Target, v.Prefix = "", &prefixJSON{to.ShowURL(c.From.URL), v.Target}
	}
	for _, h := range c.SetHeaders {
		v.SetHeaders = append(v.SetHeaders, h.Name)
	}
	return v
}

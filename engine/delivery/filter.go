package delivery

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/weburl"
)

// A Filter selects deliveries; a zero field selects all.
type Filter struct {
	Status         Status
	TargetPrefix   string
	Host           string
	Label          string
	IdempotencyKey string
	OrderingKey    string
	Since, Until   time.Time // Since <= CreatedAt < Until
	Dead           bool      // dead letters only: dead_letter and rejected
	Pending        bool      // queued and retrying only; together with Dead, either

	Failed         bool // retrying deliveries and dead letters only
	TargetContains string
	Destination    string // see Delivery.Destination; without a scheme it matches both
	Cause          string // see Delivery.Cause
	ResponseStatus string // of the last attempt: "503", a class such as "5xx", or NoResponse

	App, Endpoint [20]byte // see MessagePart
	EventType     string
	UpdatedSince  time.Time // UpdatedSince <= UpdatedAt
	FailedSince   time.Time // an attempt that failed has ended then or later

	Queue, ScheduleID, CallbackOf string // see Params
	KeyID                         uint64 // see Params

	// Payload is a text in the body, as in fanout.Search. Match ignores it, because a Delivery in a list has no body.
	Payload string

	// HidesURLs is for a caller that may not see the secrets in URLs. Only a whole secret then matches, or its
	// mask. Payload leaves out callbacks, whose bodies have URLs.
	HidesURLs bool

	// AsOf selects the deliveries that passed the filter just before that time, and have not ended or left
	// its targets since.
	AsOf time.Time
}

// NoResponse is the Filter.ResponseStatus of deliveries whose last attempt got no response.
const NoResponse = "none"

// Wants reports whether deliveries of a status can pass the filter.
func (f *Filter) Wants(s Status) bool {
	return f.matchStatus(s) || s == Retrying && !f.AsOf.IsZero() && f.matchStatus(Queued)
}

func (f *Filter) matchStatus(s Status) bool {
	return (f.Status == 0 || f.Status == s) && (!f.Dead && !f.Pending || f.Dead && s.Dead() || f.Pending && !s.Final()) &&
		(!f.Failed || s == Retrying || s.Dead())
}

// Match reports whether d passes the filter.
func (f *Filter) Match(d *Delivery) bool {
	if f.AsOf.IsZero() {
		return f.matchNow(d)
	}
	return f.matchAsOf(d)
}

func (f *Filter) matchTarget(d *Delivery) bool {
	return f.matchURL(strings.HasPrefix, d.Target, f.TargetPrefix) && f.matchURL(strings.Contains, d.Target, f.TargetContains) &&
		(f.Host == "" || d.Host == f.Host) && f.matchDestination(d)
}

func (f *Filter) matchURL(has func(url, text string) bool, url, text string) bool {
	if !f.HidesURLs || text == "" {
		return has(url, text)
	}
	mayMatch := has(url, text) || strings.Contains(text, "*") // which saves masking most URLs
	return mayMatch && has(weburl.HideUnknown(url, text), text)
}

func (f *Filter) matchDestination(d *Delivery) bool {
	if f.Destination == "" {
		return true
	}
	name := d.Destination()
	return name == f.Destination || d.FlowKey == "" && strings.HasSuffix(name, "://"+f.Destination)
}

func (f *Filter) matchNow(d *Delivery) bool {
	switch {
	case !f.matchStatus(d.Status),
		f.IdempotencyKey != "" && d.IdempotencyKey != f.IdempotencyKey,
		f.OrderingKey != "" && strings.TrimSpace(d.OrderingKey) != f.OrderingKey, // an endpoint's ends with a space
		!f.Since.IsZero() && d.CreatedAt.Before(f.Since),
		!f.Until.IsZero() && !d.CreatedAt.Before(f.Until),
		f.Cause != "" && d.Cause() != f.Cause,
		f.ResponseStatus != "" && !f.matchResponse(d),
		f.App != [20]byte{} && d.Message.App != f.App,
		f.Endpoint != [20]byte{} && d.Message.Endpoint != f.Endpoint,
		f.EventType != "" && d.Message.EventType != f.EventType,
		f.Queue != "" && d.Queue != f.Queue,
		f.ScheduleID != "" && d.ScheduleID != f.ScheduleID,
		f.CallbackOf != "" && d.CallbackOf != f.CallbackOf,
		f.KeyID != 0 && d.KeyID != f.KeyID,
		d.UpdatedAt.Before(f.UpdatedSince),
		!f.FailedSince.IsZero() && !slices.ContainsFunc(d.Attempts, f.matchFailure),
		!f.matchTarget(d):
		return false
	}
	return f.Label == "" || slices.Contains(d.Labels, f.Label)
}

// Mark returns a text that is in the encoded record of every delivery that passes the filter. It is
// empty if the filter names none.
func (f *Filter) Mark() string {
	return cmp.Or(f.IdempotencyKey, f.CallbackOf, f.OrderingKey, f.Label, f.ScheduleID, f.Queue, f.EventType)
}

func (f *Filter) matchFailure(a Attempt) bool {
	return a.Error != "" && !a.CreatedAt.Before(f.FailedSince)
}

func (f *Filter) matchResponse(d *Delivery) bool {
	if d.LastStatus == 0 {
		return f.ResponseStatus == NoResponse && len(d.Attempts) > 0
	}
	if class, ok := strings.CutSuffix(f.ResponseStatus, "xx"); ok {
		return class == strconv.Itoa(d.LastStatus/100)
	}
	return f.ResponseStatus == strconv.Itoa(d.LastStatus)
}

// ChangedSince returns the earliest last change of a delivery that passes f, and is no earlier than the others.
func (f *Filter) ChangedSince(others ...time.Time) time.Time {
	return slices.MaxFunc(append([]time.Time{f.UpdatedSince, f.FailedSince}, others...), time.Time.Compare)
}

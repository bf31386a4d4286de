package client

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Bounds of FollowDeliveries.
const (
	// followOverlap is the time that each round lists again. A delivery gets its id before it is
	// stored, so it can appear behind a newer one.
	followOverlap = 5 * time.Second

	maxNewPerRound    = 10_000
	maxWatched        = 10_000 // pending deliveries
	maxChecksPerRound = 50
	maxCheckPause     = 30 * time.Second
	maxEarlierPages   = 5 // for each pending status, at the start
)

// ErrFellBehind means that FollowDeliveries has left out deliveries, because there were too many.
var ErrFellBehind = errors.New("client: too many deliveries to follow, so some were left out; narrow the filter")

// FollowDeliveries yields deliveries as they are accepted, and again when they end. It begins at
// f.Since, or else now, and also yields the ends of up to 1,000 that are pending by then. It does
// not notice the replay of a delivery that had ended. It ignores f.Limit and f.Cursor.
//
// It polls, and like WaitJob tolerates a server restart. Iteration stops when ctx ends, and after
// any error but ErrFellBehind.
func (c *Client) FollowDeliveries(ctx context.Context, f Filter) iter.Seq2[Summary, error] {
	return func(yield func(Summary, error) bool) {
		w := &follower{client: c, filter: f, yield: yield, known: make(map[string]*followed)}
		err := w.start(ctx)
		if err == nil {
			_, err = poll(ctx, w, func(ctx context.Context) (*follower, error) { return w, w.round(ctx) },
				func(w *follower) bool { return w.stopped })
		}
		if err != nil && !w.stopped {
			yield(Summary{}, err)
		}
	}
}

// A follower is the state of FollowDeliveries.
type follower struct {
	client  *Client
	filter  Filter
	yield   func(Summary, error) bool
	stopped bool

	from    time.Time            // where the next round's list begins, by the server's clock
	known   map[string]*followed // those accepted since then, and the pending ones
	watched int                  // how many of them are pending
}

type followed struct {
	Summary
	shown   bool
	watched bool
	checkAt time.Time
}

// listFilter returns the conditions that cannot change while a delivery is pending.
func (w *follower) listFilter() Filter {
	f := w.filter
	f.Status, f.Cause, f.ResponseStatus, f.Limit, f.Cursor = "", "", "", MaxPage, ""
	f.UpdatedSince, f.FailedSince = time.Time{}, time.Time{}
	return f
}

// matches applies the other conditions, as the server does.
func (w *follower) matches(d *Summary) bool {
	f, response := &w.filter, "none"
	if d.LastStatus != nil {
		response = strconv.Itoa(*d.LastStatus)
	}
	group := map[string]string{"queued": "pending", "retrying": "pending", "rejected": "dead", "dead_letter": "dead"}[d.Status]
	return (f.Status == "" || f.Status == d.Status || f.Status == group) && (f.Cause == "" || f.Cause == d.Cause) &&
		(f.ResponseStatus == "" || d.Attempts > 0 && (f.ResponseStatus == response || f.ResponseStatus == response[:1]+"xx")) &&
		!d.UpdatedAt.Before(f.UpdatedSince) && (f.FailedSince.IsZero() || d.Cause != "" && !d.UpdatedAt.Before(f.FailedSince))
}

// start has the server check the filter, and takes note of the deliveries that exist already.
func (w *follower) start(ctx context.Context) error {
	f := w.filter
	f.Limit, f.Cursor = 1, ""
	page, err := w.client.DeliveriesPage(ctx, f)
	if err == nil && len(page.Warnings) > 0 {
		err = errors.New("client: the server does not know the filter: " + strings.Join(page.Warnings, "; "))
	}
	w.from = f.Since
	if err != nil || !f.Since.IsZero() {
		return err
	}
	if w.from, err = w.nextFrom(ctx); err != nil {
		return err
	}
	earlier, _, err := w.listNew(ctx)
	for _, status := range []string{"queued", "retrying"} {
		f = w.listFilter()
		f.Status = status
		for i := 0; i < maxEarlierPages && err == nil && (i == 0 || f.Cursor != ""); i++ {
			page, err = w.client.DeliveriesPage(ctx, f)
			earlier, f.Cursor = append(earlier, page.Data...), *cmp.Or(page.NextCursor, new(string))
		}
	}
	for _, d := range earlier {
		if w.known[d.QueueID] == nil {
			w.known[d.QueueID] = &followed{Summary: d, shown: w.matches(&d)}
			w.watch(w.known[d.QueueID])
		}
	}
	return err
}

// nextFrom returns where a list must begin to have all deliveries that are not stored yet.
func (w *follower) nextFrom(ctx context.Context) (time.Time, error) {
	page, err := w.client.DeliveriesPage(ctx, Filter{AccountID: w.filter.AccountID, Limit: 1})
	if len(page.Data) > 0 {
		if from := page.Data[0].CreatedAt.Add(-followOverlap); from.After(w.from) {
			return from, nil
		}
	}
	return w.from, err
}

// listNew returns the deliveries since w.from, oldest first, and whether that is all of them.
func (w *follower) listNew(ctx context.Context) (list []Summary, complete bool, err error) {
	f, complete := w.listFilter(), true
	f.Since = w.from
	for d, err := range w.client.Deliveries(ctx, f) {
		if err != nil {
			return nil, false, err
		}
		if complete = len(list) < maxNewPerRound; !complete {
			break
		}
		list = append(list, d)
	}
	slices.Reverse(list)
	return list, complete, nil
}

// round yields the changes since the last round. It can be repeated after an error.
func (w *follower) round(ctx context.Context) error {
	next, err := w.nextFrom(ctx)
	if err != nil {
		return err
	}
	list, complete, err := w.listNew(ctx)
	if err != nil {
		return err
	}
	for _, d := range list {
		w.note(d)
	}
	w.from = next
	maps.DeleteFunc(w.known, func(_ string, d *followed) bool {
		isGone := !d.watched && d.CreatedAt.Before(w.from)
		complete = complete && !(isGone && d.isPending())
		return isGone
	})
	if !complete {
		w.emit(Summary{}, ErrFellBehind)
	}
	return w.checkPending(ctx)
}

func (w *follower) emit(d Summary, err error) { w.stopped = w.stopped || !w.yield(d, err) }

func (d *Summary) isPending() bool { return d.Status == "queued" || d.Status == "retrying" }

// note yields a delivery when it first matches, and when it ends.
func (w *follower) note(now Summary) {
	d := w.known[now.QueueID]
	if d == nil {
		d = new(followed)
		w.known[now.QueueID] = d
	}
	hasEnded := d.isPending() && !now.isPending()
	d.Summary = now
	if (!d.shown || hasEnded) && w.matches(&now) {
		d.shown = true
		w.emit(now, nil)
	}
	w.watch(d)
}

// watch plans the next look at a pending delivery, unless too many are watched. That is when it is
// due, and then ever less often.
func (w *follower) watch(d *followed) {
	if d.watched {
		w.watched--
	}
	if d.watched = d.isPending() && w.watched < maxWatched; !d.watched {
		return
	}
	w.watched++
	due := *cmp.Or(d.NextAttemptAt, &d.UpdatedAt)
	pause := time.Until(due)
	if pause < 0 {
		pause = -pause / 2
	}
	d.checkAt = time.Now().Add(min(max(pause, pollPauseLast), maxCheckPause))
}

// checkPending reads the pending deliveries that the list no longer covers, the most overdue first.
func (w *follower) checkPending(ctx context.Context) error {
	due := slices.DeleteFunc(slices.Collect(maps.Values(w.known)), func(d *followed) bool {
		return !d.watched || d.checkAt.After(time.Now())
	})
	slices.SortFunc(due, func(a, b *followed) int {
		return cmp.Or(a.checkAt.Compare(b.checkAt), cmp.Compare(a.QueueID, b.QueueID))
	})
	for _, d := range due[:min(len(due), maxChecksPerRound)] {
		call, path := w.client.do, "/v1/deliveries/"+url.PathEscape(d.QueueID)
		if w.filter.AccountID != "" {
			call, path = w.client.doAdmin, path+"?account_id="+url.QueryEscape(d.AccountID)
		}
		got, err := decoded[Delivery](ctx, call, http.MethodGet, path, nil)
		if errors.Is(err, ErrNotFound) { // purged, or its account was deleted
			delete(w.known, d.QueueID)
			w.watched--
			continue
		} else if err != nil || w.stopped {
			return err
		}
		now := d.Summary
		now.Status, now.Target, now.LastStatus, now.Cause = got.Status, got.Target, got.LastStatus, got.Cause
		now.UpdatedAt, now.Attempts, now.NextAttemptAt = got.UpdatedAt, len(got.Attempts), got.NextAttemptAt
		w.note(now)
	}
	return nil
}

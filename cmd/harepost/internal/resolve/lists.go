package resolve

import (
	"context"
	"encoding/binary"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/job"
)

// maxPages bounds the requests for one list. It covers the 10,000 endpoints that an application can have.
const maxPages = 40

// An object is something that a name may stand for.
type object struct {
	id     string
	names  []string
	detail string // tells it from others of its name
}

// A listing holds the objects that were compared with a name.
type listing struct {
	objects   []object
	isPartial bool // others may have the name too
}

func only(id, name string) listing {
	return listing{objects: []object{{id: id, names: []string{name}}}}
}

// named returns the objects with exactly this name, each once.
func (l listing) named(name string) (matches []object) {
	seen := map[string]bool{}
	for _, o := range l.objects {
		if slices.Contains(o.names, name) && !seen[o.id] {
			matches, seen[o.id] = append(matches, o), true
		}
	}
	return matches
}

// readPages reads up to limit pages of a list of /v1 or /api/v1.
func readPages[T any](ctx context.Context, get Getter, path string, limit int, describe func(T) object) (l listing, err error) {
	next := ""
	for range limit {
		var page struct {
			Data       []T
			NextCursor string `json:"next_cursor"`
			Iterator   string
			Done       bool
		}
		if err := get(ctx, path+next, &page); err != nil {
			return l, err
		}
		for _, item := range page.Data {
			l.objects = append(l.objects, describe(item))
		}
		switch {
		case page.NextCursor != "":
			next = "&cursor=" + url.QueryEscape(page.NextCursor)
		case page.Iterator != "" && !page.Done:
			next = "&iterator=" + url.QueryEscape(page.Iterator)
		default:
			return l, nil
		}
	}
	l.isPartial = true
	return l, nil
}

// searchLimit is the number of hits that a search asks for.
const searchLimit = 50

// search returns the hits of a kind, or of all kinds, exact ones first, and whether exact ones may be
// missing. It fails with a Svix token.
func search(ctx context.Context, get Getter, kind, text string) (hits []client.SearchHit, isPartial bool, _ error) {
	query := url.Values{"q": {text}, "limit": {strconv.Itoa(searchLimit)}}
	if kind != "" {
		query.Set("kind", kind)
	}
	var found client.SearchResult
	err := get(ctx, "/v1/search?"+query.Encode(), &found)
	isComplete := found.Complete || kind == "account" // the bound on accounts applies only to their contents
	return found.Data, !isComplete || found.More && !slices.ContainsFunc(found.Data, func(h client.SearchHit) bool { return !h.Exact }), err
}

// listOrSearch reads a list that may be long. The first page has names to suggest, and is often all.
func listOrSearch[T any](ctx context.Context, get Getter, path, kind, text string, describe func(T) object) (listing, error) {
	l, err := readPages(ctx, get, path, 1, describe)
	if err != nil || !l.isPartial {
		return l, err
	}
	hits, isPartial, err := search(ctx, get, kind, text)
	if err != nil {
		return readPages(ctx, get, path, maxPages, describe)
	}
	for _, h := range hits {
		l.objects = append(l.objects, newObject(h.ID, h.Title, h.Application.UID, h.CreatedAt))
	}
	l.isPartial = isPartial
	return l, nil
}

func newObject(id, name, uid string, created time.Time) object {
	o := object{id: id, names: []string{name}, detail: "created " + terminal.TimeText(&created)}
	if uid != "" {
		o.names, o.detail = append(o.names, uid), o.detail+", uid "+uid
	}
	return o
}

func listAccounts(ctx context.Context, r *Resolver, text string) (listing, error) {
	return listOrSearch(ctx, r.getAsOperator, "/v1/accounts?limit=100", "account", text, func(a client.Account) object {
		return newObject(a.AccountID, a.Name, "", a.CreatedAt)
	})
}

func listKeys(path string) func(context.Context, *Resolver, string) (listing, error) {
	return func(ctx context.Context, r *Resolver, _ string) (listing, error) {
		return readPages(ctx, r.get, path, 1, func(k client.Key) object {
			o := newObject(k.ID, k.Name, "", k.CreatedAt)
			o.detail += ", " + k.Prefix
			return o
		})
	}
}

// A named is an application, inbox, endpoint or event type.
type named struct {
	ID, UID, Name, URL string
	CreatedAt          time.Time
}

func describeApplication(a named) object { return newObject(a.ID, a.Name, a.UID, a.CreatedAt) }

// listApplications includes the inboxes, which the server lists apart.
func listApplications(ctx context.Context, r *Resolver, text string) (listing, error) {
	if r.isApplicationImplied() {
		return findOwner(ctx, r, text)
	}
	apps, err := listOrSearch(ctx, r.get, "/api/v1/app?limit=250", "application", text, describeApplication)
	if err != nil {
		return apps, err
	}
	inboxes, err := listInboxes(ctx, r, text)
	return listing{append(apps.objects, inboxes.objects...), apps.isPartial || inboxes.isPartial}, err
}

func listInboxes(ctx context.Context, r *Resolver, _ string) (listing, error) {
	return readPages(ctx, r.get, "/api/v1/inbox?limit=250", maxPages, describeApplication)
}

// ErrNoSearch means that the application was left out, and the credential cannot search for it.
var ErrNoSearch = errors.New("give the application before the id: finding it needs a valid API key")

// findOwner finds the application of an endpoint, message or delivery.
func findOwner(ctx context.Context, r *Resolver, id string) (listing, error) {
	hits, _, err := search(ctx, r.get, "", id)
	if errors.Is(err, client.ErrUnauthorized) {
		return listing{}, ErrNoSearch
	} else if err != nil {
		return listing{}, err
	}
	if i := slices.IndexFunc(hits, func(h client.SearchHit) bool { return h.ID == id && h.Application.ID != "" }); i >= 0 {
		return only(hits[i].Application.ID, id), nil
	}
	child := r.first(tagMessage)
	if child == nil {
		child = r.first(tagEndpoint)
	}
	return listing{}, &Error{kind: child.kind, text: id}
}

func listEndpoints(ctx context.Context, r *Resolver, _ string) (listing, error) {
	return readPages(ctx, r.get, r.applicationPath()+"/endpoint?limit=250", maxPages, func(e named) object {
		if e.URL == fanout.PollingURL { // a placeholder
			return newObject(e.ID, e.ID, e.UID, e.CreatedAt)
		}
		o := newObject(e.ID, e.URL, e.UID, e.CreatedAt)
		o.names = append(o.names, mask(e.URL)) // as lists show it
		return o
	})
}

// listNames lists objects whose only name is their id.
func listNames[T any](path string, pages int, name func(T) string) func(context.Context, *Resolver, string) (listing, error) {
	return func(ctx context.Context, r *Resolver, _ string) (listing, error) {
		return readPages(ctx, r.get, path, pages, func(item T) object { return object{id: name(item), names: []string{name(item)}} })
	}
}

// listMessageOfDelivery finds the message of a delivery.
func listMessageOfDelivery(ctx context.Context, r *Resolver, text string) (listing, error) {
	if !isDeliveryID(text) {
		return listing{}, nil
	}
	// A sender may have used the id of a delivery as an event id.
	if err := r.get(ctx, r.applicationPath()+"/msg/"+text, nil); !errors.Is(err, client.ErrNotFound) {
		return only(text, text), err
	}
	var d client.Delivery
	if err := r.get(ctx, "/v1/deliveries/"+text, &d); err != nil && !errors.Is(err, client.ErrNotFound) {
		return listing{}, err
	}
	if d.MessageID != "" {
		return only(d.MessageID, text), nil
	}
	return listing{}, nil
}

// listDeliveries finds the deliveries of a message. Labels have no index, but the ids of a message and
// of its deliveries are of the same millisecond.
func listDeliveries(ctx context.Context, r *Resolver, text string) (all listing, _ error) {
	messages := []string{text}
	if _, ok := fanout.MessagePrefix.Parse(text); !ok {
		hits, isPartial, err := search(ctx, r.get, "message", text)
		if err != nil && !errors.Is(err, client.ErrNotFound) && !errors.Is(err, client.ErrInvalid) { // no search, or no event id
			return all, err
		}
		all.isPartial = isPartial && err == nil
		for _, h := range hits {
			if h.Exact && h.Match == "event_id" {
				messages = append(messages, h.ID)
			}
		}
	}
	for _, message := range messages {
		id, ok := fanout.MessagePrefix.Parse(message)
		if !ok {
			continue
		}
		query := url.Values{
			"label": {message}, "limit": {strconv.Itoa(client.MaxPage)},
			"since": {id.Time().Format(time.RFC3339Nano)}, "until": {id.Time().Add(time.Millisecond).Format(time.RFC3339Nano)},
		}
		l, err := readPages(ctx, r.get, "/v1/deliveries?"+query.Encode(), maxPages, func(d client.Summary) object {
			return object{id: d.QueueID, names: []string{text}, detail: d.Status + "  " + mask(d.Target)}
		})
		if err != nil {
			return all, err
		}
		all = listing{append(all.objects, l.objects...), all.isPartial || l.isPartial}
	}
	return all, nil
}

// listJobOfTask converts the id of a task, which ends in the id of its job.
func listJobOfTask(_ context.Context, _ *Resolver, text string) (listing, error) {
	task, ok := fanout.TaskPrefix.Parse(text)
	short, _ := task.Short()
	id := binary.BigEndian.Uint64(short[8:])
	if !ok || fanout.TaskID(task.Time(), id) != task {
		return listing{}, nil
	}
	return only(job.ID(id).String(), text), nil
}

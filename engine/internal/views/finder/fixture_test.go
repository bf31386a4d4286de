package finder

import (
	"encoding/binary"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/test/must"
)

// A fixture writes records and messages directly. Its searches cover one account.
type fixture struct {
	*Service
	t       testing.TB
	core    *core.Core
	account account.ID
	lanes   []lane.Name
	made    uint64

	records command.Records // not yet committed
	old     bool            // messages are written as by release 0.2.0
}

func newFixture(t testing.TB, c *core.Core) *fixture {
	f := &fixture{t: t, core: c, account: coretest.NewAccount(t, c)}
	f.Service = New(c, func(account.ID) iter.Seq[lane.Name] { return slices.Values(f.lanes) }, 24*time.Hour)
	return f
}

// newID returns the next id. Ids are a millisecond apart.
func (f *fixture) newID() delivery.ID {
	f.made++
	return delivery.MakeID(delivery.Sequence(f.core.Now().Add(time.Duration(f.made)*time.Millisecond)), f.made*0x9e3779b97f4a7c15)
}

func (f *fixture) commit() {
	if f.records.Account = f.account; len(f.records.Changes) > 0 {
		coretest.Commit(f.t, f.core, command.AppendRecords(nil, &f.records))
	}
	f.records = command.Records{}
}

func put[T any](f *fixture, kind *record.Kind[T], v *T) {
	if f.records.Put(kind.KeyOf(v), kind.Clear(v)); len(f.records.Changes) > 500 {
		f.commit()
	}
}

func (f *fixture) app(uid, name string) fanout.ID {
	app := fanout.App{ID: fanout.IDOf(f.newID()), UID: uid, Name: name, CreatedAt: f.core.Now(), UpdatedAt: f.core.Now()}
	put(f, record.App, &app)
	if uid != "" {
		f.records.Put(record.AppUID.Named(uid), app.ID[:])
	}
	return app.ID
}

func (f *fixture) endpoint(app fanout.ID, uid, address string) fanout.ID {
	u, err := url.Parse(address)
	must.NoError(f.t, err)
	port, err := strconv.Atoi(u.Port())
	if err != nil {
		port = 443
	}
	id := fanout.IDOf(f.newID())
	put(f, record.Endpoint, &fanout.Endpoint{
		ID: id, App: app, UID: uid, UserInfo: "user:hunter2", CreatedAt: f.core.Now(), UpdatedAt: f.core.Now(),
		Target:  delivery.Target{URL: address, Scheme: u.Scheme, Host: u.Hostname(), Port: uint16(port), URI: u.RequestURI()},
		Secrets: []account.Secret{{Text: "whsec_" + fanout.Prefix("").Format(id) + strconv.FormatUint(binary.LittleEndian.Uint64(id[8:]), 36)}},
	})
	f.records.Put(record.EndpointApp.Key(id), app[:])
	return id
}

func (f *fixture) message(app fanout.ID, eventID string, tags ...string) string {
	id := f.newID()
	coretest.Commit(f.t, f.core, command.AppendMessage(nil, &command.Message{
		Account: f.account, ID: id, App: app, EventID: eventID, EventType: "order.paid", Tags: tags,
		ExpiresAt: id.UnixMilli() + 1000, Payload: []byte("{}"), Tracked: !f.old,
	}))
	return fanout.MessagePrefix.Format(fanout.IDOf(id))
}

func (f *fixture) query(text string) search.Query {
	return search.Query{Text: text, Account: uint64(f.account), Limit: 25}
}

func (f *fixture) run(q search.Query) search.Result {
	f.t.Helper()
	f.commit()
	result, err := f.Find(f.t.Context(), q)
	must.NoError(f.t, err)
	return result
}

// describe returns a line for each hit: its kind, title, customer and match, with "!" if it is exact.
func describe(result search.Result) string {
	var lines []string
	for _, h := range result.Hits {
		line := h.Kind.String() + " " + h.Title
		if h.Kind != search.Application && h.Application.ID != "" {
			line += " of " + h.Application.UID
		}
		if line += " by " + h.Match; h.Exact {
			line += "!"
		}
		lines = append(lines, line)
	}
	if result.More {
		lines = append(lines, "more")
	}
	if !result.Complete {
		lines = append(lines, "incomplete")
	}
	return strings.Join(lines, "; ")
}

func (f *fixture) want(q search.Query, want ...string) {
	f.t.Helper()
	if got, want := describe(f.run(q)), strings.Join(want, "; "); got != want {
		f.t.Errorf("%q finds\n%s\nwant\n%s", q.Text, got, want)
	}
}

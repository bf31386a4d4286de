package trail

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

const day = 24 * time.Hour

// A fixture is a trail with one account.
type fixture struct {
	*Service
	t *testing.T
	a account.ID
}

func newFixture(t *testing.T) *fixture {
	c := coretest.New(t)
	f := &fixture{t: t, a: coretest.NewAccount(t, c)}
	var n atomic.Uint64
	f.Service = New(c, Options{
		Retain: 30 * day,
		NewID:  func() audit.ID { return audit.ID(delivery.MakeID(delivery.Sequence(c.Now()), n.Add(1))) },
	})
	c.Trail = f.Service
	return f
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// change commits a command with an entry about an object of an application.
func (f *fixture) change(by audit.ActorType, app string, action audit.Action, object string, changes ...audit.Change) {
	f.t.Helper()
	e := audit.New(f.a, action, object, "")
	e.App, e.Changes = app, changes
	cmd := command.AppendPutDomain(nil, &account.Domain{Account: f.a, Name: "example.com"})
	f.check(f.core.ProposeChange(audit.WithActor(f.t.Context(), audit.Actor{Type: by}), 1, cmd, e))
}

// all returns the matching entries of all pages.
func (f *fixture) all(filter audit.Filter) (entries []audit.Entry) {
	f.t.Helper()
	for before := (audit.ID{}); ; {
		page, next, err := f.List(filter, before, 7)
		f.check(err)
		if entries, before = append(entries, page...), next; next == (audit.ID{}) {
			return entries
		}
	}
}

// records checks the state, and returns its number of records.
func (f *fixture) records() (n int) {
	f.t.Helper()
	st := coretest.State(f.core)
	report, err := st.Verify()
	f.check(errors.Join(err, errors.Join(report.Findings...)))
	for _, a := range []account.ID{f.a, command.ServerAccount} {
		f.check(st.Records().Scan(a, []byte{0}, []byte{0xff}, false, func(_, _ []byte) (bool, error) { n++; return true, nil }))
	}
	return n
}

func urlTo(host string) audit.Change { return audit.Change{Field: "url", To: host} }

// flood makes a customer's changes of every limited kind, and returns their number.
func (f *fixture) flood(name string, rounds int) int {
	for i := range rounds {
		id := fmt.Sprint(name, i)
		f.change(audit.PortalToken, "app_1", audit.EndpointCreated, id, urlTo(id))
		f.change(audit.PortalToken, "app_1", audit.EndpointUpdated, id, audit.Change{Field: "description"})
		f.change(audit.Server, "app_1", audit.EndpointUpdated, id, audit.Change{Field: "disabled", To: "true"})
		f.change(audit.PortalToken, "app_1", audit.JobStarted, "job_"+id)
		f.change(audit.OrgToken, "app_1", audit.PortalTokenIssued, "tok_"+id)
		f.change(audit.PortalToken, "app_1", audit.EndpointDeleted, id)
	}
	return 6 * rounds
}

// A customer's audit entries are bounded and counted.
func TestFloodIsBoundedCountedAndHidesNoExistingEndpoint(t *testing.T) {
	f := newFixture(t)
	made := f.flood("early", 40)
	before := f.records()
	made += f.flood("middle", 40)
	if after := f.records(); after != before {
		t.Errorf("a flood beyond the allowance has grown %d records to %d", before, after)
	}
	for range 2 * audit.MaxMergedURLs {
		f.change(audit.PortalToken, "app_1", audit.EndpointUpdated, "ep_real", urlTo(fmt.Sprint(made)))
		made++
	}
	f.change(audit.PortalToken, "app_1", audit.EndpointUpdated, "ep_real", urlTo("evil.example"))
	for range 2 * audit.MaxMergedURLs {
		f.change(audit.PortalToken, "app_1", audit.EndpointUpdated, "ep_real", audit.Change{Field: "rate_limit", To: fmt.Sprint(made)})
		made++
	}
	made += 1 + f.flood("late", 40)

	entries, counted := f.all(audit.Filter{Object: "app_1"}), 0
	for _, e := range entries {
		counted += e.Count
	}
	if counted != made || len(entries) > 4*DailyAllowance {
		t.Errorf("%d entries count %d changes, want %d", len(entries), counted, made)
	}
	got := f.all(audit.Filter{Account: uint64(f.a), Object: "ep_real"})
	if len(got) != 1 || !slices.Contains(got[0].Changes, urlTo("evil.example")) || len(got[0].Changes) != 1+audit.MaxMergedURLs {
		t.Errorf("the change amid the flood is listed as %+v", got)
	}
}

func TestAllowanceIsForOneApplicationClassAndDay(t *testing.T) {
	f := newFixture(t)
	for range 2 * DailyAllowance {
		f.change(audit.PortalToken, "app_1", audit.EndpointUpdated, "ep_1", audit.Change{Field: "description"})
	}
	first := f.core.Now()
	ownEntries := func(why string, by audit.ActorType, app string, c audit.Change) {
		t.Helper()
		before := len(f.all(audit.Filter{}))
		for range 2 {
			f.change(by, app, audit.EndpointUpdated, "ep_1", c)
		}
		if added := len(f.all(audit.Filter{})) - before; added != 2 {
			t.Errorf("two changes %s have added %d entries", why, added)
		}
	}
	ownEntries("of the URL", audit.PortalToken, "app_1", urlTo("a.example"))
	ownEntries("by the company", audit.APIKey, "app_1", audit.Change{Field: "description"})
	ownEntries("by another customer", audit.PortalToken, "app_2", audit.Change{Field: "description"})
	coretest.Advance(f.core, time.Hour)
	f.change(audit.PortalToken, "app_1", audit.EndpointUpdated, "ep_1", audit.Change{Field: "metadata"})
	if got := f.all(audit.Filter{Since: f.core.Now()}); len(got) != 1 || got[0].Count != DailyAllowance+1 || !got[0].First.Equal(first) {
		t.Errorf("the merged entry has not moved to its last change: %+v", got)
	}
	coretest.Advance(f.core, day)
	ownEntries("on the next day", audit.PortalToken, "app_1", audit.Change{Field: "description"})
}

func TestPageReadsBoundedNumberOfEntries(t *testing.T) {
	f := newFixture(t)
	f.change(audit.APIKey, "", audit.KeyRevoked, "key_1")
	for range MaxExamined {
		f.change(audit.APIKey, "", audit.DomainAdded, "example.com")
	}
	for _, a := range []uint64{0, uint64(f.a)} {
		filter := audit.Filter{Account: a, Action: "key"}
		page, next, err := f.List(filter, audit.ID{}, 10)
		if f.check(err); len(page) != 0 || next == (audit.ID{}) || len(f.all(filter)) != 1 {
			t.Errorf("account %d: the first page has %d entries and continues at %s", a, len(page), next)
		}
	}
}

func TestRetentionDropsOnlyOldEntriesAndLeavesNoRecord(t *testing.T) {
	f := newFixture(t)
	st := coretest.State(f.core)
	f.flood("old", DailyAllowance+2)
	coretest.Advance(f.core, 30*day)
	f.change(audit.APIKey, "", audit.KeyCreated, "key_1")
	applied := st.Applied()
	if f.DropExpired(t.Context(), st); st.Applied() != applied {
		t.Error("retention has written a command before an entry expired")
	}
	coretest.Advance(f.core, time.Hour)
	if f.DropExpired(t.Context(), st); f.records() != 2 || len(f.all(audit.Filter{Action: "key"})) != 1 {
		t.Errorf("%d records are left, want the new entry and its place", f.records())
	}
	if st.Erased() != st.Applied() {
		t.Error("no scrub will remove the expired entries from the disk")
	}
}

func TestIgnoredOrRefusedCommandLeavesNoEntry(t *testing.T) {
	f := newFixture(t)
	deletion := command.AppendDeleteAccount(nil, f.a, 1)
	for _, term := range []uint64{0, 1, 1} {
		_ = f.core.ProposeChange(t.Context(), term, deletion, audit.OfServer(audit.AccountDeleted, f.a.String()))
	}
	if got := f.all(audit.Filter{Action: "account"}); len(got) != 1 {
		t.Errorf("one deletion has the entries %+v", got)
	}
}

func TestDamagedAllowanceRefusesNoChange(t *testing.T) {
	f := newFixture(t)
	damage := command.Records{Account: f.a}
	damage.Put(append(append(allowancesOf(f.core.Now()), classRouting), "app_1"...), []byte("?"))
	coretest.Commit(t, f.core, command.AppendRecords(nil, &damage))
	f.change(audit.PortalToken, "app_1", audit.EndpointDeleted, "ep_1")
	if got := f.all(audit.Filter{Object: "ep_1"}); len(got) != 1 {
		t.Errorf("the change has the entries %+v", got)
	}
	if record.Check(damage.Changes[0].Key, damage.Changes[0].Value, nil) == nil {
		t.Error("a check does not report the damage")
	}
}

func TestFullDiskRecordsBackupButNoPortalToken(t *testing.T) {
	f := newFixture(t)
	f.core.Space.(*coretest.Space).Short.Store(true)
	f.Note(t.Context(), audit.OfServer(audit.BackupTaken, ""))
	f.Note(t.Context(), audit.New(f.a, audit.PortalTokenIssued, "tok_1", ""))
	if got := f.all(audit.Filter{}); got[0].Action != audit.BackupTaken || f.logged.Get() != 1 {
		t.Errorf("the trail has %+v, and %d entries were logged", got, f.logged.Get())
	}
}

func TestNoteWaitsForLeaderAndIsStoredOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := newFixture(t), newFixture(t)
		coretest.Advance(follower.core, time.Second)
		follower.core.SetTerm(0)
		var tries atomic.Int32
		follower.SetRelay(func(ctx context.Context, note []byte) error {
			switch tries.Add(1) {
			case 1:
				return errors.New("no leader")
			case 2:
				return errors.Join(leader.Accept(ctx, note), errors.New("the response was lost"))
			}
			return leader.Accept(ctx, note)
		})
		coretest.Run(t, follower.core, follower.Tasks()...)
		follower.Note(audit.WithActor(t.Context(), audit.Actor{Type: audit.AdminToken}), audit.OfServer(audit.BackupTaken, ""))
		time.Sleep(time.Minute)
		if got := leader.all(audit.Filter{Action: "backup", Actor: "admin_token"}); len(got) != 1 || tries.Load() != 3 {
			t.Errorf("after %d tries the leader has %+v", tries.Load(), got)
		}
	})
}

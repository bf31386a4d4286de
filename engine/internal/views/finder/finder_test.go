package finder

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/search"
	"github.com/harepost/harepost/test/must"
)

func TestFindUnderstandsWhatUsersType(t *testing.T) {
	f := newFixture(t, coretest.New(t))
	acme, globex := f.app("acme", "Acme, Inc."), f.app("globex", "Globex Müller")
	f.app("cust-7", "Customer Seven of Acme")
	erp := f.endpoint(acme, "erp", "https://hooks.acme.example/Orders?v=2")
	f.endpoint(acme, "", "https://hooks.acme.example:8443/crm")
	f.endpoint(globex, "", "https://xn--bcher-kva.example/in/")
	order := f.message(acme, "ord_123", "eu")
	f.message(acme, "ord_124", "order", "#77")
	f.message(globex, "ord_123")
	f.message(globex, "Inv-9", "eu")
	put(f, record.EventType, &fanout.EventType{Name: "invoice.paid"})
	sent := coretest.Accept(t, f.core, f.account, "").String()
	f.lanes = []lane.Name{
		{Kind: lane.Host, Text: "https://ops.example:443"}, {Kind: lane.Flow, Text: "tenant-42"},
		{Kind: lane.Flow, Text: fanout.EndpointPrefix.Format(erp)},
	}

	const (
		acmeOrder = "message ord_123 of acme by event_id!"
		erpURL    = "endpoint https://hooks.acme.example/Orders?v=2 of acme by "
		crmURL    = "endpoint https://hooks.acme.example:8443/crm of acme by "
	)
	acmeID, erpID := fanout.AppPrefix.Format(acme), fanout.EndpointPrefix.Format(erp)
	for text, want := range map[string][]string{
		acmeID:                         {"application Acme, Inc. by id!"},
		"flow:" + erpID:                {erpURL + "id!"},
		" “" + order + "”\n":           {"message ord_123 of acme by id!"},
		strings.ToUpper(sent):          {"delivery " + sent + " by id!"},
		f.account.String():             {"account test by id!"},
		"TEST":                         {"account test by name!"},
		"acme, inc.":                   {"application Acme, Inc. by name!"},
		"MÜLL":                         {"application Globex Müller by name"},
		"seven  customer":              {"application Customer Seven of Acme by name"},
		"ACME":                         {"application Acme, Inc. by uid!", "application Customer Seven of Acme by name", erpURL + "url", crmURL + "url"},
		"erp":                          {erpURL + "uid!"},
		"invoice":                      {"event_type invoice.paid by name"},
		"ord_123":                      {"message ord_123 of globex by event_id!", acmeOrder},
		"`inv-9`.":                     {"message Inv-9 of globex by event_id!"},
		"EU":                           {"message Inv-9 of globex by tag!", "message ord_123 of acme by tag!"},
		"#77":                          {"message ord_124 of acme by tag!"},
		"acme ord_123":                 {acmeOrder},
		`"ORD_123" (Acme)`:             {acmeOrder},
		acmeID + " ord_123":            {acmeOrder},
		"müller eu":                    {"message Inv-9 of globex by tag!"},
		"acme inv-9":                   {"application Acme, Inc. by name", "message Inv-9 of globex by event_id"},
		"acme ord_999":                 {"application Acme, Inc. by name"},
		"Hooks.Acme.Example":           {erpURL + "host!", crmURL + "host!"},
		"hooks.acme.example:8443":      {crmURL + "host!", erpURL + "host"},
		"hooks.acme.example/orders":    {erpURL + "url", crmURL + "host"},
		"https://bücher.example/in":    {"endpoint https://xn--bcher-kva.example/in/ of globex by url!"},
		"https://ops.example/any/path": {"destination https://ops.example:443 by host"},
		"ops.example":                  {"destination https://ops.example:443 by host!"},
		"flow:tenant-42":               {"destination flow:tenant-42 by name!"},
		"hunter2":                      nil,
		"whsec":                        nil,
		"ep_":                          nil,
		"...":                          nil,

		"Customer acme says that order ord_123 never came.":                                   {acmeOrder},
		"<https://me:pw@hooks.acme.example:443/orders?v=2#top>":                               {erpURL + "url!", crmURL + "host"},
		"http://h/console/apps/" + acmeID + "/messages/" + order + "?a=" + f.account.String(): {"message ord_123 of acme by id!"},
	} {
		f.want(f.query(text), want...)
	}

	inGlobex := func(text string) search.Query {
		q := f.query(text)
		q.App = "globex"
		return q
	}
	f.want(inGlobex("ORD_123"), "message ord_123 of globex by event_id!")
	f.want(inGlobex("acme ord_123"), "message ord_123 of globex by event_id") // another customer's may be meant
	f.want(inGlobex("example"), "endpoint https://xn--bcher-kva.example/in/ of globex by url")
	f.want(inGlobex(order))
	f.want(inGlobex("acme"))
	unknown := f.query("acme")
	unknown.App = "initech"
	if _, err := f.Find(t.Context(), unknown); !errors.Is(err, fanout.ErrNotFound) {
		t.Errorf("a search in an unknown application returns %v", err)
	}
}

func TestFindStaysInItsAccountUnlessAskedForAll(t *testing.T) {
	f := newFixture(t, coretest.New(t))
	acme := f.app("acme", "Acme")
	texts := []string{
		"acme", "ord_1", "eu", "hooks.example", fanout.AppPrefix.Format(acme), f.message(acme, "ord_1", "eu"), f.account.String(),
		fanout.EndpointPrefix.Format(f.endpoint(acme, "", "https://hooks.example/")), coretest.Accept(t, f.core, f.account, "").String(),
	}
	f.commit()
	stranger := coretest.NewAccount(t, f.core)
	for _, text := range texts {
		f.want(search.Query{Text: text, Account: uint64(stranger), Limit: 25})
		if hits := f.run(search.Query{Text: text, Limit: 25}).Hits; len(hits) != 1 || hits[0].Account.ID != f.account.String() {
			t.Errorf("%q finds %v in all accounts", text, hits)
		}
	}
}

func TestFindSkipsDeletedAndHiddenApplications(t *testing.T) {
	f := newFixture(t, coretest.New(t))
	deleted, hidden := fanout.IDOf(f.newID()), fanout.App{ID: fanout.IDOf(f.newID()), Name: "Operational webhooks"}
	put(f, record.OperationalApp, &hidden)
	for _, text := range []string{
		f.message(deleted, "ord_1", "eu"), f.message(hidden.ID, "ord_1", "eu"), "ord_1", "eu", "operational", "ops.example",
		fanout.EndpointPrefix.Format(f.endpoint(hidden.ID, "", "https://ops.example/")), fanout.AppPrefix.Format(hidden.ID),
	} {
		f.want(f.query(text))
	}
}

// Many customers may use the same event ids and tags.
func TestCustomerIsFoundAmongManyWithTheSameEventID(t *testing.T) {
	f := newFixture(t, coretest.New(t))
	for i := range 40 {
		f.message(f.app(fmt.Sprint("shop-", i), "Shop"), "1001", "eu")
	}
	for i := range 40 {
		q := f.query(fmt.Sprint("shop-", i, " 1001"))
		q.Limit = 3
		f.want(q, fmt.Sprint("message 1001 of shop-", i, " by event_id!"))
		q.Text, q.App = "eu", fmt.Sprint("shop-", i)
		f.want(q, fmt.Sprint("message 1001 of shop-", i, " by tag!"))
	}
	for _, text := range []string{"1001", "eu", "shop"} {
		if got := f.run(f.query(text)); len(got.Hits) != 25 || !got.More || !got.Complete {
			t.Errorf("%q finds %s", text, describe(got))
		}
	}
}

func TestEventIDsOfRelease020AreFoundWithinABound(t *testing.T) {
	f := newFixture(t, coretest.New(t))
	acme := f.app("acme", "Acme")
	f.old = true
	for i := range 20 {
		f.message(acme, fmt.Sprint("old_", i))
	}
	f.old = false
	coretest.Advance(f.core, 5*time.Minute)
	for i := range 50 {
		f.message(acme, fmt.Sprint("new_", i))
	}
	f.budget.history.Rows = 20
	f.want(f.query("OLD_0"), "message old_0 of acme by event_id!")
	f.want(f.query("new_0"), "message new_0 of acme by event_id!")

	f.budget.history.Rows = 10
	f.want(f.query("old_19"), "message old_19 of acme by event_id!", "incomplete")
	f.want(f.query("old_0"), "incomplete")
	f.want(f.query("acme old_0"), "message old_0 of acme by event_id!", "incomplete")
	inAcme := f.query("old_0")
	inAcme.App = "acme"
	f.want(inAcme, "message old_0 of acme by event_id!")
}

func TestFindSaysWhenItReachesABound(t *testing.T) {
	f := newFixture(t, coretest.New(t))
	var last fanout.ID
	var stores []string
	for i := range 20 {
		stores = append(stores, fmt.Sprint("application Store ", i, " by name"))
		last = f.app(fmt.Sprint("shop-", i), fmt.Sprint("Store ", i))
	}
	ep := f.endpoint(last, "", "https://hooks.example/")
	f.message(last, "ord_1")
	f.budget.rows = 10
	f.want(f.query("tore"), append(stores[:10], "incomplete")...)
	for range 10 {
		f.endpoint(last, "", "https://other.example/")
	}
	onlyEndpoints := f.query("nothing")
	onlyEndpoints.Hidden = []search.Kind{search.Application}
	f.want(onlyEndpoints, "incomplete")
	f.want(f.query("shop-19"), "application Store 19 by uid!", "incomplete")
	f.want(f.query("shop-19 ord_1"), "message ord_1 of shop-19 by event_id!", "incomplete")
	f.want(f.query(fanout.EndpointPrefix.Format(ep)), "endpoint https://hooks.example/ of shop-19 by id!")

	f.budget = fullBudget
	f.budget.accounts = 1
	coretest.NewAccount(t, f.core)
	f.want(search.Query{Text: "nothing", Limit: 25}, "incomplete")
}

// A search reads each record once, and the index of messages once a day, however many there are.
func TestFindCostsNoMoreWithMoreMessages(t *testing.T) {
	const apps, days = 30, 10
	f := newFixture(t, coretest.New(t))
	for day := range days {
		for i := range apps / days {
			app := f.app(fmt.Sprint("shop-", day, "-", i), "Shop")
			f.endpoint(app, "", "https://hooks.example/")
			for n := range 10 {
				f.message(app, fmt.Sprintf("ord_%d%d%d", day, i, n), fmt.Sprintf("tag_%d%d%d", day, i, n))
			}
		}
		coretest.Advance(f.core, 24*time.Hour)
	}
	f.commit()
	for _, text := range []string{"ord_000", "tag_000"} {
		r := f.newRun(coretest.State(f.core), f.query(text))
		result, err := r.find()
		must.NoError(t, err)
		full := fullBudget.history
		rows, seeks, tagSeeks := fullBudget.rows-r.left.rows, full.Seeks-r.left.history.Seeks, full.TagSeeks-r.left.history.TagSeeks
		if len(result.Hits) != 1 || rows != apps || seeks > 6 || tagSeeks > 2*days+1 || r.left.history.Rows != full.Rows {
			t.Errorf("%q finds %s with %d rows, %d seeks for event ids and %d for tags", text, describe(result), rows, seeks, tagSeeks)
		}
	}
}

// BenchmarkFind searches 100,000 applications, each with an endpoint, its destination and two
// messages, of which one is from release 0.2.0. The cache holds next to nothing, as after a start.
func BenchmarkFind(b *testing.B) {
	const apps = 100_000
	f := newFixture(b, coretest.NewWithMemTable(b, 32<<20))
	ids := make([]fanout.ID, apps)
	f.old = true
	for i := range ids {
		ids[i] = f.app(fmt.Sprint("shop-", i), fmt.Sprint("Customer Number ", i, " GmbH"))
		ep := f.endpoint(ids[i], "", fmt.Sprint("https://hooks.shop-", i, ".example/webhooks/harepost"))
		f.lanes = append(f.lanes, lane.Name{Kind: lane.Flow, Text: fanout.EndpointPrefix.Format(ep)})
		f.message(ids[i], fmt.Sprint("old_", i))
	}
	f.old = false
	var message string
	for i := range ids {
		if message = f.message(ids[i], fmt.Sprint("ord_", i), "eu"); i%(apps/90) == 0 {
			coretest.Advance(f.core, 24*time.Hour)
		}
	}
	f.commit()
	must.NoError(b, coretest.State(f.core).FlushContext(b.Context()))
	for _, c := range [][2]string{
		{"id", message}, {"name", "number 777 gmbh"}, {"common", "customer"}, {"host", "hooks.shop-777.example"},
		{"eventID", "ord_777"}, {"oldEventID", "old_77777"}, {"tag", "eu"}, {"both", "shop-777 ord_777"},
		{"sentence", "Customer shop-777 says that order ord_777 never came."},
	} {
		b.Run(c[0], func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if result, err := f.Find(b.Context(), f.query(c[1])); err != nil || len(result.Hits) == 0 {
					b.Fatal(describe(result), err)
				}
			}
		})
	}
}

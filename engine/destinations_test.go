package engine

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

func refTo(t Target) DestinationRef {
	return DestinationRef{Scheme: t.Scheme, Host: t.Host, Port: t.Port}
}

// A pause and limits survive a restart. The waiting delivery stays visible and is not attempted.
func TestSettingsSurviveARestart(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	o := testOptions(t, fs)
	e := openEngine(t, o)
	a := newAccount(t, e)
	ctx := context.Background()
	asked := make(chan struct{}, 10)
	target := receiver(t, func(http.ResponseWriter, *http.Request) { asked <- struct{}{} })
	yes, no, rate := true, false, 2000.0
	if _, err := e.Destinations().Change(ctx, a, refTo(target), DestinationChange{Paused: &yes, Rate: &rate}); err != nil {
		t.Fatal(err)
	}
	r, err := e.Send(ctx, a, sendTo(target, "x"))
	if err != nil {
		t.Fatal(err)
	}
	check := func() {
		t.Helper()
		list, err := e.Destinations().Matching(a, refTo(target))
		if err != nil || len(list) != 1 {
			t.Fatalf("%v, %v", list, err)
		}
		d := list[0]
		if d.Pending != 1 || d.InFlight != 0 || !d.Paused || d.Rate != rate || d.WaitingFor != "paused" || d.Name != lane.HostName(&target) {
			t.Errorf("the paused destination is %+v", d)
		}
		got, err := e.Delivery(ctx, a, r.ID, ReadOptions{})
		if err != nil || got.WaitingFor != "paused" {
			t.Errorf("the delivery waits for %q, %v", got.WaitingFor, err)
		}
	}
	check()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openEngine(t, o)
	check()
	if len(asked) > 0 {
		t.Error("an attempt was made of a paused destination")
	}
	if _, err := e.Destinations().Change(ctx, a, refTo(target), DestinationChange{Paused: &no}); err != nil {
		t.Fatal(err)
	}
	if d := await(t, e, a, r.ID); d.Status != StatusDelivered || d.WaitingFor != "" {
		t.Errorf("resumed: %s, waits for %q", d.Status, d.WaitingFor)
	}
}

// A deleted account's settings are gone with it.
func TestSettingsEndWithTheirAccount(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	ctx := context.Background()
	yes := true
	ref := DestinationRef{FlowKey: "k"}
	if _, err := e.Destinations().Change(ctx, a, ref, DestinationChange{Paused: &yes}); err != nil {
		t.Fatal(err)
	}
	if err := e.Accounts().Delete(ctx, a); err != nil {
		t.Fatal(err)
	}
	if list, err := e.Destinations().Matching(a, ref); err == nil {
		t.Errorf("still there: %+v", list)
	}
	if _, err := e.Destinations().Change(ctx, a, ref, DestinationChange{Paused: &yes}); err != ErrUnauthorized {
		t.Errorf("a change: %v, want ErrUnauthorized", err)
	}
}

// Destination.Pending counts deliveries both in memory and on disk.
func TestPendingCountsMemoryAndDisk(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.State.InMemoryDeliveries = 5 // the others go into the disk queue
	e := openEngine(t, o)
	a := newAccount(t, e)
	ctx := context.Background()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	yes := true
	if _, err := e.Destinations().Change(ctx, a, refTo(target), DestinationChange{Paused: &yes}); err != nil {
		t.Fatal(err)
	}
	sends := make([]*Send, 50)
	for i := range sends {
		sends[i] = sendTo(target, fmt.Sprint(i))
	}
	for _, r := range sendBatch(e, a, sends...) {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	awaitCondition(t, "50 pending", func() bool {
		list, err := e.Destinations().Matching(a, refTo(target))
		return err == nil && len(list) == 1 && list[0].Pending == 50
	})
	awaitCondition(t, "some of them on disk", func() bool { // sends return before they are written
		b, ok := e.state().Backlog(state.Lane{Account: a, Destination: target.Destination()})
		return ok && b.Pending > 0
	})
}

// Only the lanes with the largest backlogs get their own series.
func TestMetricsOfLanes(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	ctx := context.Background()
	yes := true
	const lanes = destinations.TopLanes + 5
	for i := range lanes {
		f := Flow{Key: fmt.Sprintf("flow\u3000%02d", i)} // a space that %q would escape
		if _, err := e.Destinations().Change(ctx, a, DestinationRef{FlowKey: f.Key}, DestinationChange{Paused: &yes}); err != nil {
			t.Fatal(err)
		}
		target := Target{URL: "http://127.0.0.1:9/", Scheme: "http", Host: "127.0.0.1", Port: 9, URI: "/"}
		for range i + 1 {
			if _, err := e.Send(ctx, a, inFlow(target, f)); err != nil {
				t.Fatal(err)
			}
		}
	}
	e.destinations.UpdateMetrics()
	var b bytes.Buffer
	e.WriteMetrics(&b)
	text := b.String()
	for i := range lanes {
		line := fmt.Sprintf("harepost_destination_pending{account=%q,destination=\"flow:flow\u3000%02d\"} %d\n", a.String(), i, i+1)
		if strings.Contains(text, line) != (i >= lanes-destinations.TopLanes) {
			t.Errorf("metrics have %q: %t", line, !(i >= lanes-destinations.TopLanes))
		}
	}
	for _, name := range []string{"harepost_destination_in_flight", "harepost_destination_oldest_due_age_seconds"} {
		if n := strings.Count(text, name+"{account="); n != destinations.TopLanes {
			t.Errorf("%s appears %d times, want %d", name, n, destinations.TopLanes)
		}
	}
	if want := fmt.Sprintf("harepost_destinations_paused %d\n", lanes); !strings.Contains(text, want) {
		t.Errorf("metrics do not have %q", want)
	}
}

// Pages merge lanes with deliveries and lanes with settings, and visit few beyond their own.
// It is not parallel, because it counts allocations.
func TestDestinationPagesAreCompleteAndCostTheirSize(t *testing.T) {
	const lanes = 3000
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	var want []uint64
	var sends []*Send
	var settings []lane.Setting
	for i := range lanes {
		key := fmt.Sprint("flow", i)
		want = append(want, delivery.FlowDestination(key))
		if i%3 != 0 {
			s := sendTo(target, "x")
			s.Flow.Key, s.NotBefore = key, time.Now().Add(time.Hour)
			sends = append(sends, s)
		}
		if i%4 == 0 || i%3 == 0 {
			settings = append(settings, lane.Setting{Account: a, Destination: want[i], Name: lane.Name{Kind: lane.Flow, Text: key}, Paused: true})
		}
	}
	slices.Sort(want)
	if err := putSettings(t.Context(), e, settings); err != nil {
		t.Fatal(err)
	}
	for _, r := range sendBatch(e, a, sends...) {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	for _, limit := range []int{100, 1000} {
		awaitCondition(t, "the pages have every lane once, in order", func() bool {
			var got []uint64
			for q := (DestinationQuery{Limit: limit}); ; {
				page, next, err := e.Destinations().List(a, q)
				if err != nil {
					t.Fatal(err)
				}
				for _, d := range page {
					got = append(got, d.ID)
				}
				if q.After = next; next == 0 {
					return slices.Equal(got, want)
				}
			}
		})
	}
	// Visiting a lane allocates, which measures the work without a clock.
	if n := testing.AllocsPerRun(100, func() { e.Destinations().List(a, DestinationQuery{Limit: 10}) }); n > lanes/2 {
		t.Errorf("a page of 10 among %d lanes makes %.0f allocations", lanes, n)
	}
}

// withPath is a target at the same host.
func withPath(t Target, path string) Target {
	t.URL = strings.TrimSuffix(t.URL, t.URI) + path
	t.URI = path
	return t
}

// One URL of a host is paused, also over a restart; deliveries to another go out meanwhile.
func TestPausedURLWaitsAloneAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	e := openEngine(t, o)
	a := newAccount(t, e)
	ctx := context.Background()
	host := receiver(t, func(http.ResponseWriter, *http.Request) {})
	waits, goes := withPath(host, "/paused?x=1"), withPath(host, "/other")
	ref := refTo(host)
	ref.Path = "/paused"
	yes, no := true, false
	changed, err := e.Destinations().Change(ctx, a, ref, DestinationChange{Paused: &yes})
	if err != nil || len(changed) != 1 || !changed[0].Paused || !strings.HasSuffix(changed[0].Name.Text, "/paused") {
		t.Fatalf("paused: %+v, %v", changed, err)
	}
	waiting, err := e.Send(ctx, a, sendTo(waits, "x"))
	if err != nil {
		t.Fatal(err)
	}
	check := func() {
		t.Helper()
		other, err := e.Send(ctx, a, sendTo(goes, "x"))
		if err != nil {
			t.Fatal(err)
		}
		if d := await(t, e, a, other.ID); d.Status != StatusDelivered {
			t.Errorf("the other URL's delivery is %s", d.Status)
		}
		if d, err := e.Delivery(ctx, a, waiting.ID, ReadOptions{}); err != nil || d.WaitingFor != "paused" || d.HeldBy != "url" {
			t.Errorf("the delivery waits for %q of its %q, %v; want paused of its url", d.WaitingFor, d.HeldBy, err)
		}
		list, _, err := e.Destinations().List(a, DestinationQuery{Limit: 10, URLs: true})
		if err != nil || len(list) != 1 || list[0].Paused || list[0].URLs == nil {
			t.Fatalf("destinations: %+v, %v; want one that is not paused, with its URLs", list, err)
		}
		found := false
		for _, u := range list[0].URLs.List {
			if strings.HasSuffix(u.Name.Text, "/paused") {
				found = u.Paused && u.Pending == 1 && u.WaitingFor == "paused" && u.HeldBy == "url"
			}
		}
		if !found {
			t.Errorf("no paused URL with one pending in %+v", list[0].URLs.List)
		}
	}
	check()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openEngine(t, o)
	check()
	if _, err := e.Destinations().Change(ctx, a, ref, DestinationChange{Paused: &no}); err != nil {
		t.Fatal(err)
	}
	if d := await(t, e, a, waiting.ID); d.Status != StatusDelivered {
		t.Errorf("resumed: %s", d.Status)
	}
}

// A URL that is paused before the first send to its host is found and resumed without its scheme.
func TestPausedURLOfAHostWithoutTrafficIsFound(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a, ctx := newAccount(t, e), context.Background()
	yes, no := true, false
	exact := DestinationRef{Scheme: "http", Host: "a.example.com", Port: 8080, Path: "/hook"}
	if _, err := e.Destinations().Change(ctx, a, exact, DestinationChange{Paused: &yes}); err != nil {
		t.Fatal(err)
	}
	short := DestinationRef{Host: exact.Host, Port: exact.Port, Path: exact.Path}
	if list, err := e.Destinations().Matching(a, short); err != nil || len(list) != 1 || !list[0].Paused {
		t.Errorf("found %+v, %v; want the paused URL", list, err)
	}
	if _, err := e.Destinations().Change(ctx, a, short, DestinationChange{Paused: &no}); err != nil {
		t.Fatal(err)
	}
	if list, err := e.Destinations().Matching(a, exact); err == nil {
		t.Errorf("still set after it was resumed: %+v", list)
	}
}

// A failing URL does not delay the other URLs of its flow.
func TestFailingURLOfFlowDoesNotDelayOthers(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.BreakerFailures = 10
	e := openEngine(t, o)
	a := newAccount(t, e)
	ctx := context.Background()
	host := receiver(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/bad" {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	send := func(path string) DeliveryID {
		t.Helper()
		s := sendTo(withPath(host, path), "x")
		s.Flow.Key = "tenant"
		r, err := e.Send(ctx, a, s)
		if err != nil {
			t.Fatal(err)
		}
		return r.ID
	}
	for range 30 {
		send("/bad")
	}
	awaitCondition(t, "the breaker of /bad is open", func() bool {
		list, err := e.Destinations().Matching(a, DestinationRef{FlowKey: "tenant", URLs: true})
		return err == nil && len(list) == 1 && len(list[0].URLs.List) == 1 && list[0].URLs.List[0].Breaker == BreakerOpen
	})
	if d := await(t, e, a, send("/good")); d.Status != StatusDelivered || len(d.Attempts) != 1 {
		t.Errorf("the delivery to the good URL: %s after %d attempts", d.Status, len(d.Attempts))
	}
}

package engine

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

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
	changed, err := e.ChangeDestinations(ctx, a, ref, DestinationChange{Paused: &yes})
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
		list, _, err := e.Destinations(ctx, a, DestinationQuery{Limit: 10, URLs: true})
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
	if _, err := e.ChangeDestinations(ctx, a, ref, DestinationChange{Paused: &no}); err != nil {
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
	if _, err := e.ChangeDestinations(ctx, a, exact, DestinationChange{Paused: &yes}); err != nil {
		t.Fatal(err)
	}
	short := DestinationRef{Host: exact.Host, Port: exact.Port, Path: exact.Path}
	if list, err := e.DestinationsOf(ctx, a, short); err != nil || len(list) != 1 || !list[0].Paused {
		t.Errorf("found %+v, %v; want the paused URL", list, err)
	}
	if _, err := e.ChangeDestinations(ctx, a, short, DestinationChange{Paused: &no}); err != nil {
		t.Fatal(err)
	}
	if list, err := e.DestinationsOf(ctx, a, exact); err == nil {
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
		list, err := e.DestinationsOf(ctx, a, DestinationRef{FlowKey: "tenant", URLs: true})
		return err == nil && len(list) == 1 && len(list[0].URLs.List) == 1 && list[0].URLs.List[0].Breaker == BreakerOpen
	})
	if d := await(t, e, a, send("/good")); d.Status != StatusDelivered || len(d.Attempts) != 1 {
		t.Errorf("the delivery to the good URL: %s after %d attempts", d.Status, len(d.Attempts))
	}
}

package engine

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/internal/destinations"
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
	if _, err := e.ChangeDestinations(ctx, a, refTo(target), DestinationChange{Paused: &yes, Rate: &rate}); err != nil {
		t.Fatal(err)
	}
	r, err := e.Send(ctx, a, sendTo(target, "x"))
	if err != nil {
		t.Fatal(err)
	}
	check := func() {
		t.Helper()
		list, err := e.DestinationsOf(ctx, a, refTo(target))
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
	if _, err := e.ChangeDestinations(ctx, a, refTo(target), DestinationChange{Paused: &no}); err != nil {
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
	if _, err := e.ChangeDestinations(ctx, a, ref, DestinationChange{Paused: &yes}); err != nil {
		t.Fatal(err)
	}
	if err := e.DeleteAccount(ctx, a); err != nil {
		t.Fatal(err)
	}
	if list, err := e.DestinationsOf(ctx, a, ref); err == nil {
		t.Errorf("still there: %+v", list)
	}
	if _, err := e.ChangeDestinations(ctx, a, ref, DestinationChange{Paused: &yes}); err != ErrUnauthorized {
		t.Errorf("a change: %v, want ErrUnauthorized", err)
	}
}

// Destination.Pending counts deliveries both in memory and on disk.
func TestPendingCountsMemoryAndDisk(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.State.YoungDeliveries = 5 // the others go into the disk queue
	e := openEngine(t, o)
	a := newAccount(t, e)
	ctx := context.Background()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	yes := true
	if _, err := e.ChangeDestinations(ctx, a, refTo(target), DestinationChange{Paused: &yes}); err != nil {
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
		list, err := e.DestinationsOf(ctx, a, refTo(target))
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
		f := Flow{Key: fmt.Sprintf("flow-%02d", i)}
		if _, err := e.ChangeDestinations(ctx, a, DestinationRef{FlowKey: f.Key}, DestinationChange{Paused: &yes}); err != nil {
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
		line := fmt.Sprintf("harepost_lane_pending{account=%q,destination=\"flow:flow-%02d\"} %d\n", a.String(), i, i+1)
		if strings.Contains(text, line) != (i >= lanes-destinations.TopLanes) {
			t.Errorf("metrics have %q: %t", line, !(i >= lanes-destinations.TopLanes))
		}
	}
	for _, name := range []string{"harepost_lane_in_flight", "harepost_lane_oldest_due_age_seconds"} {
		if n := strings.Count(text, name+"{account="); n != destinations.TopLanes {
			t.Errorf("%s appears %d times, want %d", name, n, destinations.TopLanes)
		}
	}
	if want := fmt.Sprintf("harepost_lanes_paused %d\n", lanes); !strings.Contains(text, want) {
		t.Errorf("metrics do not have %q", want)
	}
}

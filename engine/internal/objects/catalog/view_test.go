package catalog

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/test/randtest"
)

// contents returns what a view has from the records.
func contents(v *View) []any {
	return []any{v.App, slices.Collect(v.Endpoints.All), v.Operational, v.Endpoints.storedBytes, v.bytes()}
}

func TestChangedViewEqualsLoadedViewAndLeavesEarlierOnes(t *testing.T) {
	f := newFixture(t)
	random, ctx := randtest.Source(t), t.Context()
	f.opts.EndpointsPerApp = 100
	app := f.newApp("shop")
	var views []*View
	var wants [][]any
	for step := range 300 {
		uid, text := strconv.Itoa(random.IntN(12)), strconv.Itoa(step)
		ep := fanout.Endpoint{UID: uid, Target: coretest.Target, Metadata: map[string]string{"step": text}}
		// A missing endpoint or a uid in use refuses the change.
		switch random.IntN(6) {
		case 0:
			_, _ = f.newEndpoint(app, ep)
		case 1:
			ep.ID = fanout.ID{byte(random.Uint32()), 1}
			_, _, _ = f.ImportEndpoint(ctx, f.a, app, ep)
		case 2, 3:
			_, _ = f.patch(app, uid, func(ep *fanout.Endpoint) { ep.Description = text })
		case 4:
			_ = f.DeleteEndpoint(ctx, f.a, app, uid)
		case 5:
			must2(f.UpdateApp(ctx, f.a, "shop", false, func(app *fanout.App) error { app.Name = text; return nil }))
		}
		loaded, err := f.loadView(f.a, app)
		wantErr(t, err, nil)
		views, wants = append(views, must(f.ViewByID(f.a, app))), append(wants, contents(loaded))
	}
	for i, v := range views {
		if equal(t, contents(v), wants[i]); v.Types != views[0].Types {
			t.Fatalf("step %d loaded the application again", i)
		}
	}
}

// endpointChanges are made to each endpoint in turn.
var endpointChanges = []struct {
	name string
	make func(f fixture, app fanout.ID, uid string) error
}{
	{"create", func(f fixture, app fanout.ID, uid string) error {
		return errOf(f.newEndpoint(app, fanout.Endpoint{UID: uid}))
	}},
	{"update", func(f fixture, app fanout.ID, uid string) error {
		return errOf(f.patch(app, uid, func(ep *fanout.Endpoint) { ep.Description = "changed" }))
	}},
	{"delete", func(f fixture, app fanout.ID, uid string) error {
		return f.DeleteEndpoint(f.t.Context(), f.a, app, uid)
	}},
}

// changeEach changes n endpoints. In between it gets the view, as a message does.
func (f fixture) changeEach(app fanout.ID, n int, change func(fixture, fanout.ID, string) error) {
	for i := range n {
		wantErr(f.t, change(f, app, strconv.Itoa(i)), nil)
		must(f.ViewByID(f.a, app))
	}
}

func TestChangeOfAnEndpointDecodesNoOther(t *testing.T) {
	f := newFixture(t)
	f.opts.EndpointsPerApp = 1000
	allocations := func(endpoints int) (each []uint64) {
		app := f.newApp("")
		for _, change := range endpointChanges {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			f.changeEach(app, endpoints, change.make)
			runtime.ReadMemStats(&after)
			each = append(each, (after.Mallocs-before.Mallocs)/uint64(endpoints))
		}
		return each
	}
	// Loading the others would take several allocations for each.
	if each := allocations(600); slices.Max(each) > 300 {
		t.Errorf("creating, updating and deleting one of 600 endpoints takes %d allocations", each)
	}
}

// BenchmarkEndpoints creates, updates and deletes all endpoints of an application, without a disk.
func BenchmarkEndpoints(b *testing.B) {
	for _, n := range []int{500, 5000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			f := newFixture(b)
			f.opts.EndpointsPerApp = n
			b.ReportAllocs()
			for b.Loop() {
				app := f.newApp("")
				for _, change := range endpointChanges {
					f.changeEach(app, n, change.make)
				}
			}
		})
	}
}

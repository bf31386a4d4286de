package jobs

import (
	"slices"
	"testing"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/test/must"
)

func TestRequestIsBoundedAndReportsNoFalseEnd(t *testing.T) {
	const page = command.MaxControlled
	matching := []int{page - 1, page, page + 1, 2 * page}
	// It returns the positions that each request has canceled, counted from the newest.
	f := func(limit, pages int, named bool, finishing int, want ...[]int) {
		t.Helper()
		s, a := newService(t, 0)
		ids := make([]delivery.ID, 2*page+2)
		for i := range slices.Backward(ids) {
			ids[i] = coretest.Accept(t, s.core, a, "x")
		}
		req := job.Request{Kind: job.Cancel, Limit: limit, Match: func(d *delivery.Delivery) bool {
			if finishing > 0 && d.ID == ids[finishing] {
				_, err := s.Control(t.Context(), a, job.Cancel, []delivery.ID{d.ID})
				must.NoError(t, err)
			}
			return slices.ContainsFunc(matching, func(i int) bool { return ids[i] == d.ID })
		}}
		if named {
			req.IDs = []delivery.ID{ids[page], ids[0], ids[page-1], ids[page], {1}}
		}
		var got [][]int
		for got == nil || !req.After.IsZero() {
			r := newRequest(a, req)
			r.pages = pages
			for more := true; more; {
				var err error
				more, err = s.stepRequest(t.Context(), r)
				must.NoError(t, err)
			}
			positions := []int{}
			for _, id := range r.changed {
				positions = append(positions, slices.Index(ids, id))
			}
			got, req.After = append(got, positions), r.After
		}
		must.Equal(t, "the requests", got, want)
	}
	f(100, 10, false, 0, matching)
	f(4, 10, false, 0, matching)
	f(3, 10, false, 0, matching[:3], matching[3:])
	f(100, 1, false, 0, matching[:1], matching[1:3], matching[3:])
	f(2, 10, false, page, []int{page - 1, page + 1}, matching[3:])
	f(1, 10, true, 0, matching[:1], matching[1:2])
}

func TestReplayKeepsTheDirectionOfItsCursor(t *testing.T) {
	id := delivery.FirstID(coretest.Start)
	cursor := walkFrom(delivery.ID{}, true).flip(id)
	must.Equal(t, "its own cursor", walkFrom(cursor, true).flip(cursor), id)
	must.Equal(t, "a cursor of release 0.3.0", walkFrom(id, true), walk{})
	must.Equal(t, "release 0.3.0 starts again", cursor.Time().Year() > 6000, true)
}

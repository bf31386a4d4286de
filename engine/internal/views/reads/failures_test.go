package reads

import (
	"testing"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/coretest"
)

func TestFailurePagesAreBoundedAndCountEachDeliveryOnce(t *testing.T) {
	for name, tt := range map[string]struct{ deliveries, groups, responseBytes, pages, listed int }{
		"many groups":     {450, 225, 0, 3, 450},
		"many deliveries": {maxFailureChunks*failureChunk + 2, 2, 0, 2, failureChunk},
		"large rows":      {200, 1, 64 << 10, 1, 128},
	} {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && tt.deliveries > failureChunk {
				t.Skip("creates 10,000 dead letters")
			}
			c := coretest.New(t)
			r, a := New(c, nil, nil), coretest.NewAccount(t, c)
			for i := range tt.deliveries {
				coretest.Commit(t, c, command.AppendAttempt(nil,
					&command.Attempt{Account: a, ID: coretest.Accept(t, c, a, ""), Number: 1, Status: delivery.DeadLetter, UpdatedAt: c.Now().UnixMilli()},
					&delivery.Attempt{
						Number: 1, Outcome: delivery.OutcomeFailed, HTTPStatus: 300 + i%tt.groups,
						Error: "http_status: x", ResponseBody: make([]byte, tt.responseBytes),
					}))
			}
			if list, err := r.List(a, delivery.Filter{}, delivery.ID{}, failureChunk); err != nil || len(list.Deliveries) != tt.listed {
				t.Errorf("one list read %d rows, want %d: %v", len(list.Deliveries), tt.listed, err)
			}
			counts, pages := map[int]int{}, 0
			for after := (delivery.ID{}); pages == 0 || !after.IsZero(); pages++ {
				page, err := r.Failures(a, delivery.Filter{}, after)
				if err != nil {
					t.Fatal(err)
				}
				for _, g := range page.Groups {
					counts[g.ResponseStatus] += g.DeadLetters
				}
				after = page.Next
			}
			if pages != tt.pages || len(counts) != tt.groups {
				t.Errorf("%d groups on %d pages, want %d on %d", len(counts), pages, tt.groups, tt.pages)
			}
			for status, n := range counts {
				if n != tt.deliveries/tt.groups {
					t.Errorf("status %d: %d dead letters, want %d", status, n, tt.deliveries/tt.groups)
				}
			}
		})
	}
}

package balance

import (
	"reflect"
	"testing"

	"github.com/harepost/harepost/bench/harness"
)

func TestTotalsCountLostUnexpectedAndRepeatedDeliveries(t *testing.T) {
	l := harness.NewLedger()
	begin := func() int {
		number, _ := l.Begin()
		return number
	}
	delivered, lost, refused, unknown, unsent := begin(), begin(), begin(), begin(), begin()
	l.Acknowledge(delivered, "a", l.Now())
	l.Acknowledge(lost, "b", l.Now())
	l.End(refused, harness.Refused)
	l.End(unknown, harness.Unknown)
	l.End(unsent, harness.NotSent)
	for _, attempt := range []int{1, 2, 2} {
		l.Arrive(harness.Delivery{Number: delivered, ID: "a", Attempt: attempt})
	}
	l.Arrive(harness.Delivery{Number: refused, ID: "c", Attempt: 1})
	l.Arrive(harness.Delivery{Number: unknown, ID: "d", Attempt: 1})
	got := Of(l)
	if len(got.Examples) != 2 {
		t.Errorf("examples: %q", got.Examples)
	}
	got.Examples = nil
	want := Totals{Sent: 4, Acknowledged: 2, Refused: 1, Unknown: 1, Lost: 1, Unexpected: 1, UnknownAccepted: 1, Repeated: 1}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("totals %+v, want %+v", got, want)
	}
}

package commands

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
)

// A ratio is shown with the server's digits, without floating-point artifacts.
func TestRatioText(t *testing.T) {
	f := func(ratio float64, want string) {
		t.Helper()
		if got := ratioText(&ratio); got != want {
			t.Errorf("%v is shown as %q, want %q", ratio, got, want)
		}
	}
	f(0.9973, "99.73 %")
	f(0.07, "7 %")
	f(0.5556, "55.56 %")
	f(1, "100 %")
	f(0, "0 %")
}

func TestDestinationBehindIsPrintedWithItsCommand(t *testing.T) {
	d := client.Destination{Destination: "flow:a", WaitingFor: new("concurrency"), Behind: &client.DestinationBehind{
		Limit: 160, LimitSource: "default", ArrivalsPerSecond: 1500, AttemptsPerSecond: 796, LatencyMS: 201,
		NeedsMaxInFlight: true, Command: "harepost destinations set flow:a --parallelism 460",
	}}
	var out strings.Builder
	printDestination(&out, &d, time.Now())
	for _, want := range []string{
		"flow:a  behind\n", "--destination-concurrency 160 allows 796 attempts per second at 201 ms each",
		"1500 deliveries per second arrive", "\n    " + d.Behind.Command + "\n", "--max-in-flight",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, &out)
		}
	}
}

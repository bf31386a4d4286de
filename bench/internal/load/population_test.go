package load

import (
	"math"
	"testing"
)

func TestMessagesFollowZipfsLaw(t *testing.T) {
	const draws = 200_000
	z := newZipf(Population{Applications: 1000, Seed: 1})
	messages, deliveries := make([]float64, z.Applications), 0.0
	for sequence := range uint32(draws) {
		app := z.application(sequence)
		messages[app]++
		deliveries += float64(z.Endpoints(app))
	}
	for _, rank := range []int{2, 5, 10} {
		if got := messages[0] / messages[rank-1]; math.Abs(got/float64(rank)-1) > 0.1 {
			t.Errorf("the first application gets %.2f times the messages of number %d", got, rank)
		}
	}
	if mean := deliveries / draws; math.Abs(mean-z.fanOut) > 0.02 {
		t.Errorf("%.3f deliveries for each message, but the rate assumes %.3f", mean, z.fanOut)
	}
}

func TestApplicationsHaveOneToThreeEndpoints(t *testing.T) {
	first, counts := Population{Applications: 3000, Seed: 1}.FirstEndpoints(), map[int]int{}
	for app := range 3000 {
		counts[first[app+1]-first[app]]++
	}
	if len(counts) != 3 || min(counts[1], counts[2], counts[3]) < 900 {
		t.Errorf("applications by their number of endpoints: %v", counts)
	}
}

package load

import (
	"slices"
	"strconv"
)

// A Population is the applications of a software service. Each has one to three endpoints. They
// get messages by Zipf's law: application n, counted from 0, gets 1/(n+1) as many as the first.
type Population struct {
	Applications int    `json:"applications"`
	Prefix       string `json:"prefix"` // of the uids
	Seed         uint64 `json:"seed"`
}

// maxEndpoints is the number of endpoints that an application of a Population has at most.
const maxEndpoints = 3

// UID returns the uid of an application.
func (p Population) UID(app int) string { return p.Prefix + strconv.Itoa(app) }

// Endpoints returns the number of endpoints of an application.
func (p Population) Endpoints(app int) int {
	return 1 + int(scramble(scramble(p.Seed)+uint64(app))%maxEndpoints)
}

// FirstEndpoints numbers all endpoints in order. It returns the number of each application's first
// endpoint, followed by the number of endpoints.
func (p Population) FirstEndpoints() []int {
	first := make([]int, p.Applications+1)
	for app := range p.Applications {
		first[app+1] = first[app] + p.Endpoints(app)
	}
	return first
}

// A zipf draws the applications of a Population. It is safe for concurrent use.
type zipf struct {
	Population
	upTo   []float64 // cumulative weights
	fanOut float64   // mean deliveries of a message
}

func newZipf(p Population) *zipf {
	z := &zipf{Population: p, upTo: make([]float64, p.Applications)}
	total := 0.0
	for app := range z.upTo {
		weight := 1 / float64(app+1)
		total += weight
		z.upTo[app] = total
		z.fanOut += weight * float64(p.Endpoints(app))
	}
	z.fanOut /= total
	return z
}

// application returns the application of the message with a sequence number. The draw is
// independent of the payload's size.
func (z *zipf) application(sequence uint32) int {
	draw := float64(scramble(scramble(^z.Seed)+uint64(sequence))>>11) / (1 << 53)
	app, _ := slices.BinarySearch(z.upTo, draw*z.upTo[len(z.upTo)-1])
	return app
}

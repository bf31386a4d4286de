package target

import (
	"sync/atomic"

	"github.com/harepost/harepost/bench/internal/mark"
)

// dice derive reproducible random numbers from a seed, a send and its attempt number.
type dice struct {
	seed     uint64
	sequence uint32
	arrival  uint32 // attempt number, from 1
}

// A roll selects one of the independent random numbers of a request.
type roll uint64

const (
	rollSend roll = iota
	rollFailure
	rollDelay
	rollAngle
)

// ofSend returns a number in [0,1) that is the same for every attempt of a send.
func (d dice) ofSend() float64 {
	d.arrival = 0
	return d.ofArrival(rollSend)
}

// ofArrival returns a number in [0,1) that differs between attempts.
func (d dice) ofArrival(r roll) float64 {
	x := mix(d.seed + mix(uint64(d.sequence)<<32|uint64(d.arrival)<<8|uint64(r)))
	return float64(x>>11) / (1 << 53)
}

// mix is the finalizer of splitmix64.
func mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// arrivalNumbers counts the attempts of each send in one byte. Pages are allocated on first use.
type arrivalNumbers struct {
	pages [mark.MaxSends / arrivalPage]atomic.Pointer[[arrivalPage / 4]atomic.Uint32]
}

const arrivalPage = 1 << 16

// next counts an attempt and returns its number, from 1 to at most 255.
func (a *arrivalNumbers) next(sequence uint32) uint32 {
	page := &a.pages[sequence/arrivalPage]
	for page.Load() == nil {
		page.CompareAndSwap(nil, new([arrivalPage / 4]atomic.Uint32))
	}
	word := &page.Load()[sequence%arrivalPage/4]
	shift := sequence % 4 * 8
	for {
		old := word.Load()
		n := old >> shift & 255
		if n == 255 {
			return n
		}
		if word.CompareAndSwap(old, old+1<<shift) {
			return n + 1
		}
	}
}

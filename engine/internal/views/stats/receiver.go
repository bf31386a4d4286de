package stats

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// A ReceiverKey identifies a destination, an endpoint or an application of an account.
type ReceiverKey state.Lane

// OfDestination returns the key of a destination.
func OfDestination(a account.ID, destination uint64) ReceiverKey {
	return ReceiverKey{Account: a, Destination: destination}
}

// OfEndpoint returns the key of an endpoint, which is also the key of the endpoint's destination.
func OfEndpoint(a account.ID, endpoint fanout.ID) ReceiverKey {
	return ReceiverKey(state.LaneOfEndpoint(a, endpoint))
}

// OfApp returns the key of an application.
func OfApp(a account.ID, app fanout.ID) ReceiverKey { return OfDestination(a, xxhash.Sum64(app[:])) }

const (
	hourMinutes  = 60
	blockMinutes = blockHours * hourMinutes
	dayMinutes   = dayHours * hourMinutes
	weekMinutes  = weekHours * hourMinutes
)

// A receiver holds the week of a destination, an endpoint or an application.
//
// Most receivers have a delivery now and then, so nearly every event begins a new bucket. A series
// would encode its week again for each. A receiver only appends the minute that has ended, and
// Collector.Save merges old minutes into hours and blocks. The slot of a bucket is its first minute.
type receiver struct {
	newer, older *receiver // in receiverTable's ring
	earlier      []byte    // encoded buckets, oldest first; appended to or replaced, never changed
	mergedBytes  int       // the length of earlier after the last merge

	name       lane.Name // of a destination of sends; zero in a file of release 0.11.0
	key        ReceiverKey
	object     fanout.ID // the endpoint or application; zero for a destination of sends
	isApp      bool
	isVerified bool // the object is known to exist; see Collector.isDeleted

	index, loadedIndex uint64 // as in a series
	since, lastAt      int64  // Unix milliseconds: when counting began, and the last event
	current            bucket
}

// mergeBytes returns the length at which encoded buckets are merged again. The margin trades memory
// for CPU: a receiver with a delivery an hour is merged about twice a day.
func mergeBytes(mergedBytes int) int { return mergedBytes + mergedBytes/8 + 64 }

// mergeOld returns r.earlier with the minutes before the last hour merged into hours, and those
// before the last day into blocks. It leaves out what is over a week old.
func (r *receiver) mergeOld(nowMinute int64, scratch []byte) []byte {
	var open bucket
	for b := range eachBucket(r.earlier, bucket{}) {
		switch age := nowMinute - b.slot; {
		case age >= weekMinutes:
			continue
		case age >= dayMinutes:
			b.slot -= b.slot % blockMinutes
		case age >= hourMinutes:
			b.slot -= b.slot % hourMinutes
		}
		if b.slot == open.slot {
			open.merge(&b)
			continue
		}
		if open.slot != 0 {
			scratch = open.append(scratch)
		}
		open = b
	}
	if open.slot != 0 {
		scratch = open.append(scratch)
	}
	return scratch
}

// withCapacity returns a copy of encoded buckets to which the applier can append until the next merge.
func withCapacity(encoded []byte) []byte {
	const bucketBytes = 32 // the bucket that passes mergeBytes
	return append(slices.Grow([]byte(nil), mergeBytes(len(encoded))+bucketBytes), encoded...)
}

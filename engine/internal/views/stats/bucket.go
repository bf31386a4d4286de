package stats

import (
	"iter"
	"math"
	"math/bits"
	"time"

	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A bucket holds the counts of one hour, or in a minuteLog or a receiver of one minute.
type bucket struct {
	slot int64 // its hour or minute since 1970

	accepted, delivered, failed, failedAttempts int64
	repeated                                    int64 // successful attempts besides those of delivered
	pending                                     int64 // the highest sample
	latencies                                   histogram[uint32]
}

func hourOf(unixMilli int64) int64 { return unixMilli / BucketLength.Milliseconds() }

func (b *bucket) numbers() [6]*int64 {
	return [...]*int64{&b.slot, &b.accepted, &b.delivered, &b.failed, &b.failedAttempts, &b.pending}
}

func (b *bucket) append(dst []byte) []byte { return codec.Append(dst, b, bucketFields) }

// merge adds the counts of another bucket.
func (b *bucket) merge(o *bucket) {
	b.accepted += o.accepted
	b.delivered += o.delivered
	b.failed += o.failed
	b.failedAttempts += o.failedAttempts
	b.repeated += o.repeated
	b.pending = max(b.pending, o.pending)
	for class, n := range o.latencies {
		b.latencies[class] += min(n, math.MaxUint32-b.latencies[class])
	}
}

// eachBucket iterates over encoded buckets, and then over last.
func eachBucket(encoded []byte, last bucket) iter.Seq[bucket] {
	return func(yield func(bucket) bool) {
		for r := wire.NewReader(encoded); len(r.Rest()) > 0 && r.Err() == nil; {
			if !yield(codec.Read(&r, bucketFields)) {
				return
			}
		}
		yield(last)
	}
}

// bucketFields stores the numbers, a bit mask of the latency classes in use, and their counts. The bit after
// the classes says that repeated follows the mask.
func bucketFields(c *codec.Coder, b *bucket) {
	for _, n := range b.numbers() {
		c.Int64(n)
	}
	var used uint64
	if !c.Decoding() {
		for class, n := range b.latencies {
			used |= uint64(min(n, 1)) << class
		}
	}
	if b.repeated != 0 {
		used |= 1 << latencyClasses
	}
	c.Uvarint(&used)
	c.Check(used>>latencyClasses <= 1)
	if used>>latencyClasses == 1 {
		c.Int64(&b.repeated)
	}
	for used &= 1<<latencyClasses - 1; used != 0; used &= used - 1 {
		count := &b.latencies[bits.TrailingZeros64(used)]
		n := uint64(*count)
		c.Uvarint(&n)
		if c.Decoding() {
			*count = uint32(n)
		}
	}
}

// A histogram counts durations up to about two hours, in two classes for each power of two.
type histogram[N uint32 | uint64] [latencyClasses]N

const (
	latencyClasses = 54
	latencyUnit    = 64 * time.Microsecond // the width of the first classes
)

func classOf(d time.Duration) int {
	units := uint64(d / latencyUnit)
	shift := max(bits.Len64(units)-2, 0)
	return min(2*shift+int(units>>shift), latencyClasses-1)
}

// classStart returns the shortest duration of a class.
func classStart(class int) time.Duration {
	shift := max(class/2-1, 0)
	return time.Duration(class-2*shift) << shift * latencyUnit
}

// quantile returns the middle of the class that holds the quantile q, or 0 if h is empty.
func (h *histogram[N]) quantile(q float64) time.Duration {
	total := 0.0
	for _, n := range h {
		total += float64(n)
	}
	rank := math.Ceil(q * total)
	for class, n := range h {
		if rank -= float64(n); rank <= 0 && n > 0 {
			return (classStart(class) + classStart(class+1)) / 2
		}
	}
	return 0
}

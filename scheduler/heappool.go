package scheduler

// heapRef is the index of a heap in a heapPool. Heap 0 is always empty.
type heapRef uint32

// A heapPool lends heaps to lanes and accounts for as long as they have a ready entry.
//
// Most lanes have none, so a heap of their own would only put pointers into their table. The heap
// that was returned last is lent first, and is usually still in the CPU's cache.
type heapPool struct {
	slab[heapRef, keyHeap]
}

// maxKeptEntries bounds the array of a returned heap. Heaps pass from lane to lane, so otherwise all
// could grow to the size that one lane needs.
const maxKeptEntries = 256

func newHeapPool() heapPool { return heapPool{newSlab[heapRef, keyHeap]()} }

// add adds an entry to the heap *h, and reports whether it had to take a heap for it.
func (p *heapPool) add(h *heapRef, places *places, ref uint32, key int64) (isFirst bool) {
	if isFirst = *h == 0; isFirst {
		*h = p.take()
	}
	p.at(*h).set(places, ref, key)
	return isFirst
}

// remove deletes an entry of the heap *h. If that was the last, it returns the heap and sets *h to 0.
func (p *heapPool) remove(h *heapRef, places *places, ref uint32) {
	heap := p.at(*h)
	heap.remove(places, ref)
	if len(heap.entries) > 0 {
		return
	}
	if cap(heap.entries) > maxKeptEntries {
		heap.entries = nil
	}
	p.free, *h = append(p.free, *h), 0 // put would drop the array
}

package scheduler

// itemRef is the index of an item in registry.items; 0 is none.
type itemRef uint32

// itemState is the state of an item. A waiting item is in its URL's heap and in one list:
// queueHeads.inMemory or its URL's stored list. A kept item, and a stored item of a tail, is in no list.
type itemState uint8

const (
	itemInMemory   itemState = 1 + iota // waits; not known to be on disk
	itemStored                          // waits; on disk
	itemKept                            // waits; on disk, but stays in memory, see staysAhead
	itemInFlight                        // busy: its attempt has not ended
	itemUnrecorded                      // busy: ended, the result is not recorded
	itemDeferred                        // in no heap or list until its claim fits, see Scheduler.Defer
)

// item is 64 bytes without pointers: one cache line. While it is in flight, its heap links store
// the start time and cost.
type item struct {
	id       ID
	due      Time
	logIndex uint64 // log entry that added the item; 0 if it came from disk
	attempt  uint32
	url      urlRef

	left, right, parent itemRef // in the URL's heap of waiting items
	prev, next          itemRef // links in queueHeads.inMemory, url.stored, Scheduler.flying or watched
	rank                uint8   // leftist heap: steps to the nearest missing child, plus one
	state               itemState
	class               Class
	flags               itemFlags
}

type itemFlags uint8

const (
	isOverlong   itemFlags = 1 << iota // in flight for longer than slowAfter; not in Scheduler.flying
	inTail                             // waits in its URL's tail; not in url.stored
	fromTail                           // in flight; was taken from its URL's tail
	inShare                            // in flight, within its group's share of the slots
	holdsPayload                       // in flight, with a hold in the payloadLedger
	inRate                             // in flight, and counted against its lane's rate
	mayBeLong                          // in flight, not yet for LongAfter; in Scheduler.watched if it is overlong
	inLongSlot                         // in flight, in one of Options.LongSlots
)

// isLong reports whether an attempt has kept a slot beyond LongAfter.
func (n *item) isLong() bool { return n.flags&(mayBeLong|inLongSlot) == inLongSlot }

func (n *item) item(url uint64, unpaced bool) Item {
	return Item{ID: n.id, Due: n.due, Attempt: n.attempt, Class: n.class, Unpaced: unpaced, URL: url}
}

// start marks an item, which must not be in a heap, as in flight. The low 32 bits of now suffice,
// because no attempt takes seven weeks. cost is in microseconds.
func (n *item) start(now Time, cost int64) {
	n.state = itemInFlight
	n.left, n.right = itemRef(uint32(now)), itemRef(uint32(cost))
}

// begun returns when an item in flight was started, and at what cost.
func (n *item) begun(now Time) (Time, int64) {
	return now - Time(int32(uint32(now)-uint32(n.left))), int64(n.right)
}

func (n *item) endAttempt() { n.state, n.left, n.right, n.flags = itemUnrecorded, 0, 0, 0 }

func (n *item) position() Position { return Position{Due: n.due, ID: n.id, Attempt: n.attempt} }

func (n *item) waiting() bool { return n.state >= itemInMemory && n.state <= itemKept }

func (n *item) isBusy() bool { return n.state == itemInFlight || n.state == itemUnrecorded }

func (n *item) before(m *item) bool {
	if n.due != m.due {
		return n.due < m.due
	}
	if c := n.id.compare(m.id); c != 0 {
		return c < 0
	}
	return n.attempt < m.attempt
}

// itemHeap keeps the waiting items of every URL in one slab, as one leftist
// heap per URL and class (Crane 1972; Knuth, The Art of Computer Programming 5.2.3).
// A URL owns nothing but the indexes of the roots, so that 100,000 URLs
// allocate no 100,000 arrays, and push, pop and removal from the middle are
// O(log n) at worst, also when one URL holds a hundred thousand in-memory items.
type itemHeap struct {
	slab[itemRef, item]
}

// meld merges two heaps and returns the root, whose parent is left as it was.
func (h *itemHeap) meld(a, b itemRef) itemRef {
	switch {
	case a == 0:
		return b
	case b == 0:
		return a
	}
	if h.at(b).before(h.at(a)) {
		a, b = b, a
	}
	// Merge down the right spines, which are O(log n) long. Then walk back up to restore the ranks.
	root := a
	for {
		n := h.at(a)
		small, big := n.right, b
		if small == 0 || h.at(big).before(h.at(small)) {
			small, big = big, small
		}
		n.right = small
		h.at(small).parent = a
		if big == 0 {
			break
		}
		a, b = small, big
	}
	for {
		n := h.at(a)
		h.lean(n)
		if a == root {
			return root
		}
		a = n.parent
	}
}

// lean restores the leftist rule in one node: the nearest gap is on the right.
func (h *itemHeap) lean(n *item) {
	if h.at(n.left).rank < h.at(n.right).rank {
		n.left, n.right = n.right, n.left
	}
	n.rank = h.at(n.right).rank + 1
}

// push adds an item with empty links and returns the new root.
func (h *itemHeap) push(root, i itemRef) itemRef {
	h.at(i).rank = 1
	root = h.meld(root, i)
	h.at(root).parent = 0
	return root
}

// pushAfter is push for items that mostly arrive in order. last is a recent item of the heap, or 0.
//
// An item that follows last becomes its only child, which changes no rank. Such items form a chain,
// so adding and removing them is O(1) and touches no other cache lines.
func (h *itemHeap) pushAfter(root, last, i itemRef) (newRoot, newLast itemRef) {
	n, end := h.at(i), h.at(last)
	switch {
	case last == 0 || end.left != 0:
		return h.push(root, i), i
	case n.before(end):
		return h.push(root, i), last
	}
	end.left, n.parent, n.rank = i, last, 1
	return root, i
}

// remove takes an item out of the heap and returns the new root.
func (h *itemHeap) remove(root, i itemRef) itemRef {
	n := h.at(i)
	parent := n.parent
	sub := h.meld(n.left, n.right)
	n.left, n.right, n.parent, n.rank = 0, 0, 0, 0
	if sub != 0 {
		h.at(sub).parent = parent
	}
	if parent == 0 {
		return sub
	}
	if p := h.at(parent); p.left == i {
		p.left = sub
	} else {
		p.right = sub
	}
	// Ranks change only along a right spine of the ancestors: O(log n).
	for parent != 0 {
		p := h.at(parent)
		old := p.rank
		h.lean(p)
		if p.rank == old {
			break
		}
		parent = p.parent
	}
	return root
}

// An itemList is a list of items through their prev and next links. The
// zero list is empty.
type itemList struct {
	head, tail itemRef
	count      int32
}

func (h *itemHeap) append(l *itemList, i itemRef) {
	n := h.at(i)
	n.prev, n.next = l.tail, 0
	if l.tail == 0 {
		l.head = i
	} else {
		h.at(l.tail).next = i
	}
	l.tail = i
	l.count++
}

func (h *itemHeap) unlink(l *itemList, i itemRef) {
	n := h.at(i)
	if n.prev == 0 {
		l.head = n.next
	} else {
		h.at(n.prev).next = n.next
	}
	if n.next == 0 {
		l.tail = n.prev
	} else {
		h.at(n.next).prev = n.prev
	}
	n.prev, n.next = 0, 0
	l.count--
}

package worker

import (
	_ "unsafe" // for go:linkname

	"modernc.org/libc"
)

// An allocator has the layout of QuickJS's JSMallocFunctions. The state holds a runtime's limit.
type allocator struct {
	malloc     func(tls *libc.TLS, state, size uintptr) uintptr
	free       func(tls *libc.TLS, state, block uintptr)
	realloc    func(tls *libc.TLS, state, block, size uintptr) uintptr
	usableSize func(tls *libc.TLS, block uintptr) uintptr
}

// defaultAllocator is copied by each new runtime. QuickJS lets its host replace these functions, but
// its Go wrapper has no option for that. It is worth the private name: a new interpreter costs 2 ms,
// and heap.restore a hundredth of that.
//
//go:linkname defaultAllocator modernc.org/libquickjs._def_malloc_funcs
var defaultAllocator allocator

// A heap is all memory of one QuickJS runtime, and therefore all of its state. After save, restore
// returns the runtime to that moment byte for byte, so a job leaves nothing for the next one.
type heap struct {
	base    allocator
	own     allocator // the runtime has its copy where Go's collector does not look
	tls     *libc.TLS
	runtime uintptr // its JSRuntime, which is the first block

	saved   map[uintptr][]byte   // the content of each block at save; these are never freed
	added   map[uintptr]struct{} // the other blocks in use
	refused bool                 // an allocation has failed since restore
}

// adopt makes h the heap of the one runtime that create makes. It is not safe for concurrent use.
func (h *heap) adopt(create func()) {
	h.base, h.added = defaultAllocator, make(map[uintptr]struct{})
	h.own = allocator{h.malloc, h.free, h.realloc, h.base.usableSize}
	defaultAllocator = h.own
	defer func() { defaultAllocator = h.base }()
	create()
}

func (h *heap) malloc(tls *libc.TLS, state, size uintptr) uintptr {
	block := h.add(h.base.malloc(tls, state, size))
	if h.runtime == 0 {
		h.tls, h.runtime = tls, block
	}
	return block
}

func (h *heap) add(block uintptr) uintptr {
	if block == 0 {
		h.refused = true
	} else {
		h.added[block] = struct{}{}
	}
	return block
}

func (h *heap) free(tls *libc.TLS, state, block uintptr) {
	if _, isAdded := h.added[block]; isAdded {
		delete(h.added, block)
		h.base.free(tls, state, block)
	}
}

func (h *heap) realloc(tls *libc.TLS, state, block, size uintptr) (moved uintptr) {
	if size == 0 {
		h.free(tls, state, block)
		return 0
	}
	if old, isSaved := h.saved[block]; isSaved {
		if moved = h.malloc(tls, state, size); moved != 0 {
			copy(libc.GoBytes(moved, int(size)), libc.GoBytes(block, len(old)))
		}
		return moved
	}
	if moved = h.base.realloc(tls, state, block, size); moved != 0 {
		delete(h.added, block)
	}
	return h.add(moved)
}

// save records the state to which restore returns. No JavaScript may be running.
func (h *heap) save() {
	h.saved = make(map[uintptr][]byte, len(h.added))
	for block := range h.added {
		h.saved[block] = append([]byte(nil), libc.GoBytes(block, int(libc.UsableSize(block)))...)
	}
	clear(h.added)
}

// restore undoes everything since save. No JavaScript may be running, and newer values become invalid.
func (h *heap) restore() {
	for block := range h.added {
		libc.Xfree(h.tls, block)
	}
	h.added, h.refused = make(map[uintptr]struct{}), false // a cleared map would keep its largest size
	for block, content := range h.saved {
		copy(libc.GoBytes(block, len(content)), content)
	}
}

package catalog

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/internal/stored/wire"
)

// A cachedView is a View in the cache. It is immutable.
//
// Most applications have a few endpoints and get a message now and then. As a View, each is a dozen
// objects that every garbage collection must visit. So such a view is packed into one array of bytes,
// which is half as large and is not scanned. store.unpacked has the views of the busy ones.
type cachedView struct {
	view *View // nil if it is packed

	// packed has Operational, the application's record, the number of endpoints, and for each its
	// storedBytes and its record. The records are not encrypted.
	packed []byte
	types  *TypeCounter
}

// maxPackedBytes bounds View.bytes of a packed view, and so the time to unpack it. It allows about ten endpoints.
const maxPackedBytes = 16 << 10

// typeCounterBytes estimates the memory of a TypeCounter.
const typeCounterBytes = 80

// isCheapToUnpack reports whether the view is small, and has no filter that would be parsed again.
func (v *View) isCheapToUnpack() bool {
	if v.bytes() > maxPackedBytes {
		return false
	}
	for ep := range v.Endpoints.All {
		if ep.Filter != nil {
			return false
		}
	}
	return true
}

// newCachedView returns the cached form of a view, and estimates its memory.
func newCachedView(v *View) (_ cachedView, size int) {
	if !v.isCheapToUnpack() {
		return cachedView{view: v}, v.bytes()
	}
	b := wire.AppendBool(make([]byte, 0, 2048), v.Operational)
	b = wire.AppendBytes(b, record.App.Clear(&v.App))
	b = binary.AppendUvarint(b, uint64(v.Endpoints.Len()))
	for _, chunk := range v.Endpoints.chunks {
		for _, ep := range chunk {
			b = binary.AppendUvarint(b, uint64(ep.storedBytes))
			b = wire.AppendBytes(b, record.Endpoint.Clear(ep.Endpoint))
		}
	}
	packed := bytes.Clone(b)
	return cachedView{packed: packed, types: v.Types}, cap(packed) + typeCounterBytes
}

// unpack returns the view. If it was packed, its strings alias c.packed.
func (c cachedView) unpack() (*View, error) {
	if c.view != nil {
		return c.view, nil
	}
	r := wire.NewReader(c.packed)
	v := &View{Operational: r.Bool(), Types: c.types}
	err := record.App.DecodeInto(&v.App, r.Bytes(), nil)
	endpoints := make([]fanout.Endpoint, r.Int(len(c.packed)))
	for i := range endpoints {
		storedBytes := int(r.Uvarint())
		err = cmp.Or(err, record.Endpoint.DecodeInto(&endpoints[i], r.Bytes(), nil))
		v.Endpoints.push(newListed(&endpoints[i], storedBytes))
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

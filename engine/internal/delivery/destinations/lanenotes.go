package destinations

import (
	"strings"

	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/state"
)

// laneNotes is one generation of a laneCache. Every lane has a name, but few have an error. So the
// names are stored apart and without pointers, where the garbage collector does not scan them.
type laneNotes struct {
	names  map[state.Lane]namePlace
	chunks []*strings.Builder // the texts of the names; only the last one is appended to
	errors map[state.Lane]LaneError
}

// chunkBytes is the usual size of a chunk. A name that a caller keeps holds its chunk in memory.
const chunkBytes = 16 << 10

// A namePlace is a lane.Name whose text is in a chunk.
type namePlace struct {
	chunk, start, end uint32
	usedAt            uint32 // by laneCache.uses
	kind              lane.Kind
}

func newLaneNotes() laneNotes {
	return laneNotes{names: make(map[state.Lane]namePlace), errors: make(map[state.Lane]LaneError)}
}

func (n *laneNotes) get(l state.Lane) (laneNote, bool) {
	at, ok := n.names[l]
	if !ok {
		return laneNote{}, false
	}
	return laneNote{lane.Name{Kind: at.kind, Text: n.chunks[at.chunk].String()[at.start:at.end]}, n.errors[l]}, true
}

// add adds a lane that n lacks.
func (n *laneNotes) add(l state.Lane, note laneNote) {
	last, text := len(n.chunks)-1, note.name.Text
	if last < 0 || n.chunks[last].Len()+len(text) > chunkBytes {
		n.chunks, last = append(n.chunks, new(strings.Builder)), last+1
		n.chunks[last].Grow(max(chunkBytes, len(text)))
	}
	start := n.chunks[last].Len()
	n.chunks[last].WriteString(text)
	n.names[l] = namePlace{chunk: uint32(last), start: uint32(start), end: uint32(start + len(text)), kind: note.name.Kind}
	if note.error != (LaneError{}) {
		n.errors[l] = note.error
	}
}

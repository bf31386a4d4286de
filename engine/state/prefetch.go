package state

import (
	"maps"

	"github.com/harepost/harepost/engine/delivery"
)

// minPrefetchedRows is the number of rows below which the applier reads each row when it needs it.
// A few retries among healthy traffic must not make the applier wait for other goroutines.
const minPrefetchedRows = 8

// prefetchRows reads the stored rows that the attempts of a staged batch need, on all CPUs. Reading
// them one by one would be most of the applier's work for a backlog.
//
// It ignores errors: Write reads any row that is missing here, and then reports the error with the
// entry's index.
func (ap *applier) prefetchRows(entries []Entry) {
	if onDisk := ap.pending.Load() - int64(ap.inMemory.len()); onDisk < minPrefetchedRows {
		return
	}
	var wanted [][]byte
	for i := range ap.attempts {
		if c := &ap.attempts[i]; ap.inMemory.byID[c.ID] == nil {
			p := placeBefore(c.Account, c.ID, c.Number)
			wanted = append(wanted, p.AppendRow(nil))
		}
	}
	if len(wanted) >= minPrefetchedRows {
		ap.prefetched, _ = ap.db.GetAll(wanted)
		ap.prefetchBodies(entries)
	}
}

// maxPrefetchedBodyBytes bounds the prefetched bodies, which the batch holds a second time.
const maxPrefetchedBodyBytes = 8 << 20

// prefetchBodies adds the separately stored bodies of the prefetched rows, if their attempts move them.
// It reads only those that the entries do not bring.
func (ap *applier) prefetchBodies(entries []Entry) {
	var wanted [][]byte
	var rec delivery.Record
	space := maxPrefetchedBodyBytes
	for i := range entries {
		e := &entries[i]
		if !e.isAttempt() {
			continue
		}
		c := &ap.attempts[e.attemptAt]
		p := placeBefore(c.Account, c.ID, c.Number)
		ap.key = p.AppendRow(ap.key[:0])
		row, ok := ap.prefetched[string(ap.key)]
		if !ok || !c.Status.Final() {
			continue
		}
		w, err := delivery.DecodeRow(row)
		switch {
		case err != nil || w.HasBody || w.DecodeRecord(&rec) != nil:
		case len(e.Body) > 0 && delivery.BodyCRC(e.Body) == rec.BodyCRC:
			ap.prefetched[string(p.AppendBody(nil))] = e.Body
		case rec.StoredBodyBytes() <= space:
			space -= rec.StoredBodyBytes()
			wanted = append(wanted, p.AppendBody(nil))
		}
	}
	if len(wanted) >= minPrefetchedRows {
		bodies, _ := ap.db.GetAll(wanted)
		maps.Copy(ap.prefetched, bodies)
	}
}

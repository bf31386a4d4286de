package source

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/harepost/harepost/api/internal/jsondec"
)

// maxHeldRows bounds the rows that a read passes over. Beyond it, all later rows wait.
const maxHeldRows = 100_000

// heldRows are the rows that another transaction has locked, and the later rows of their sequences.
// Reads leave them out by their ids, since a slow transaction would commit behind a cursor.
//
// Three locks stop all reading instead, and the source fails until they end: one on the table, one on
// an accepted row that a crash has left to delete, and one on any waiting row if the role has no
// privilege or no policy for UPDATE.
type heldRows struct {
	sequences map[string]*heldSequence
	count     int
}

// A heldSequence holds the rows of one ordering key, queue or application.
type heldSequence struct {
	locked    int64 // the id of the first
	createdAt time.Time
	ids       []int64
}

// hold reports whether a row must wait. Rows come in the order of their ids.
func (h *heldRows) hold(id int64, sequence string, isLocked bool, age time.Duration) bool {
	sequence = cmp.Or(sequence, "row "+strconv.FormatInt(id, 10))
	s := h.sequences[sequence]
	if s == nil || id < s.locked {
		if !isLocked {
			return false
		}
		if s == nil {
			s = new(heldSequence)
			h.sequences[sequence] = s
		}
		s.locked, s.createdAt = id, time.Now().Add(-age)
	}
	if h.count < maxHeldRows {
		s.ids, h.count = append(s.ids, id), h.count+1
	}
	return true
}

// keep releases the sequences whose first row is not among the locked.
func (h *heldRows) keep(locked map[int64]bool) {
	for name, s := range h.sequences {
		if !locked[s.locked] {
			h.count -= len(s.ids)
			delete(h.sequences, name)
		}
	}
}

// ids returns an array parameter with all rows, or the first of each sequence.
func (h *heldRows) ids(firstOnly bool) string {
	var ids array
	var buf [20]byte
	for _, s := range h.sequences {
		chosen := s.ids
		if firstOnly {
			chosen = []int64{s.locked}
		}
		for _, id := range chosen {
			ids.add(strconv.AppendInt(buf[:0], id, 10))
		}
	}
	return ids.String()
}

// obstacle describes the oldest locked row, or returns nil.
func (t *table) obstacle() *item {
	var first *heldSequence
	for _, s := range t.held.sequences {
		if first == nil || s.locked < first.locked {
			first = s
		}
	}
	if first == nil {
		return nil
	}
	it := &item{age: time.Since(first.createdAt), reason: fmt.Sprintf("row %d is locked by another transaction", first.locked)}
	if t.secured {
		it.reason += ", or the table's policy for UPDATE excludes it"
	}
	if t.held.count == maxHeldRows {
		it.reason += "; so many rows wait for locks that all later ones wait too"
	}
	return it
}

// sequenceOf returns the name that a request shares with those whose order it must keep, or "".
func (in *intake) sequenceOf(it *item) (sequence string) {
	if it.app != "" { // its id or its uid
		app, _ := in.call.Engine.Catalog().App(in.call.Context, in.call.Account, it.app) // a row may create it
		return "app " + cmp.Or(app.UID, it.app)
	}
	_ = jsondec.ParseObject(it.request, func(d *jsondec.Decoder, name []byte) error { // an invalid one is refused
		field := string(name)
		value, err := d.Value()
		var text string
		if (field == "ordering_key" || field == "queue") && json.Unmarshal(value, &text) == nil && text != "" {
			sequence = field + " " + text
		}
		return err
	})
	return sequence
}

package catalog

import (
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// An Edit is the command in which [Objects.Edit] stores an object. It is valid during that call.
type Edit struct {
	store *store
	write *write
	id    string
}

// PutPart adds a record of one of the kinds in the object's Parts. old is nil if it has none yet.
// An old one is deleted first, which marks the command as an erasure.
func PutPart[T any](e Edit, kind *record.Kind[T], old, v *T) error {
	key := kind.Named(e.id)
	if old != nil {
		e.write.Delete(key)
	}
	return put(e.store, e.write, kind, key, old, v)
}

// Describe sets the command's entry in the audit trail. nil stands for none.
func (e Edit) Describe(entry *audit.Entry) { e.write.entry = entry }

// AllowOnFullDisk lets the command use the disk's reserve. Its records must have a small bound.
func (e Edit) AllowOnFullDisk() { e.write.urgent = true }

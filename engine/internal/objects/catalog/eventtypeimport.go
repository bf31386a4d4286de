package catalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// maxImportBytes bounds the command of an import, which also rewrites the types that it archives.
const maxImportBytes = 24 << 20

// ImportEventTypes creates or replaces event types with one command, so that all change or none.
// A type that is already as given is not written, and neither is the log if all are.
func (s eventTypes) ImportEventTypes(ctx context.Context, a account.ID, in fanout.TypeImport) (fanout.TypeChanges, error) {
	lock := s.typeLock(a)
	lock.Lock()
	defer lock.Unlock()
	w, err := s.begin(ctx, a)
	if err != nil {
		return fanout.TypeChanges{}, err
	}
	im := typeImport{store: s.store, w: w, given: make(map[string]*fanout.ImportedType), archiveOthers: in.ArchiveOthers}
	for i := range in.Types {
		im.given[in.Types[i].Name] = &in.Types[i]
	}
	if err = im.decide(); err == nil && len(w.Changes) > 0 {
		err = im.commit()
	}
	if err != nil {
		return fanout.TypeChanges{}, err
	}
	return im.TypeChanges, nil
}

// A typeImport is an import that is being decided, under the account's typeLock.
type typeImport struct {
	*store
	fanout.TypeChanges
	w             *write
	given         map[string]*fanout.ImportedType // and not yet found among the stored types
	archiveOthers bool
	count         int // of the account's types afterwards
	bytes         int // of w
}

// decide adds the changes to the write. It reads all types of the account, which also counts them.
func (im *typeImport) decide() error {
	lower, upper := record.EventType.Range()
	err := im.scan(im.w.Account, lower, upper, false, func(key, value []byte) (bool, error) {
		im.count++
		if _, given := im.given[string(key[len(lower):])]; !given && !im.archiveOthers {
			return true, nil
		}
		old, err := record.EventType.Decode(bytes.Clone(value), nil) // it has no secret fields
		if err != nil {
			return false, err
		}
		return true, im.replace(&old)
	})
	if err != nil {
		return err
	}
	if im.count += len(im.given); len(im.given) > 0 && im.count > record.EventType.MaxCount {
		return fmt.Errorf("%w: an account has at most %d event types, and would have %d: delete some first, with expunge=true",
			fanout.ErrLimit, record.EventType.MaxCount, im.count)
	}
	for _, name := range slices.Sorted(maps.Keys(im.given)) {
		t := im.given[name].EventType
		t.CreatedAt = im.w.now
		if err := errors.Join(checkPathName("name", name), im.put(nil, &t, &im.Created)); err != nil {
			return err
		}
	}
	return nil
}

// replace replaces or archives a stored type, unless that changes nothing.
func (im *typeImport) replace(old *fanout.EventType) error {
	t, names := *old, &im.Archived
	t.Archived = true
	if given := im.given[old.Name]; given != nil {
		if given.KeepsFlags {
			given.SetFeatureFlags(old.FeatureFlags())
		}
		t, names = given.EventType, &im.Updated
	}
	delete(im.given, old.Name)
	t.CreatedAt, t.UpdatedAt = old.CreatedAt, old.UpdatedAt
	if bytes.Equal(record.EventType.Clear(&t), record.EventType.Clear(old)) {
		return nil
	}
	return im.put(old, &t, names)
}

// put adds t to the write, and its name to names.
func (im *typeImport) put(old, t *fanout.EventType, names *[]string) error {
	t.UpdatedAt, *names = im.w.now, append(*names, t.Name)
	if err := put(im.store, im.w, record.EventType, record.EventType.KeyOf(t), old, t); err != nil {
		return err
	}
	change := im.w.Changes[len(im.w.Changes)-1]
	if im.bytes += len(change.Key) + len(change.Value); im.bytes > maxImportBytes {
		return fmt.Errorf("%w: an import may change or archive %d bytes of event types: archive some first", fanout.ErrOversize, maxImportBytes)
	}
	return nil
}

func (im *typeImport) commit() error {
	w := im.w
	w.entry = audit.New(w.Account, audit.EventTypesImported, "", "")
	w.entry.Changes.Value("created", "", im.Created)
	w.entry.Changes.Value("updated", "", im.Updated)
	w.entry.Changes.Value("archived", "", im.Archived)
	w.committed = func() { im.tallies.get(tallyKey{w.Account, record.EventType.Prefix, w.term}).set(im.count) }
	err := im.store.commit(w)
	if errors.Is(err, core.ErrTooLarge) {
		return fmt.Errorf("%w: this server's disk or data limit is too small to store %d bytes of event types at once: import them in several parts",
			fanout.ErrOversize, im.bytes)
	}
	return err
}

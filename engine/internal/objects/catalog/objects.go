package catalog

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// Objects reads and changes the objects of one kind, by the result of the kind's ID. It is for
// kinds that need no index. It is safe for concurrent use.
//
// A service does not keep it in a field or return it from a method. Otherwise every package that
// names the engine would compile its methods again.
type Objects[T any] struct {
	store *store
	kind  *record.Kind[T]
}

// ObjectsOf returns the objects of a kind.
func ObjectsOf[T any](s *Service, kind *record.Kind[T]) Objects[T] { return Objects[T]{s.store, kind} }

// Get returns an object, or ErrNotFound.
func (o Objects[T]) Get(a account.ID, id string) (T, error) {
	v, found, err := load(o.store, a, o.kind, o.kind.Named(id))
	if err == nil && !found {
		err = notFound(o.kind.Name, id)
	}
	return v, err
}

// List returns a page of the objects for which keep is true, ordered by id. A nil keep selects all.
// keep must not call the catalog.
func (o Objects[T]) List(a account.ID, c fanout.Cursor[string], keep func(*T) bool) (fanout.Page[T], error) {
	return readPage(o.store, a, listing[T]{kind: o.kind, keep: keep}, c, []byte(c.From))
}

// Update stores the result of change, which gets a copy of the object and the current time. With
// upsert, a missing object is created from the zero value, and change must give it the id.
//
// Besides change's error, it returns ErrNotFound, ErrLimit, ErrOversize, a [*core.UpgradeError], or
// the error of a full disk if the object grows.
func (o Objects[T]) Update(ctx context.Context, a account.ID, id string, upsert bool, change func(v *T, now time.Time) error) (_ T, created bool, err error) {
	return o.Edit(ctx, a, id, upsert, func(v *T, now time.Time, _ Edit) error { return change(v, now) })
}

// Edit is Update for a change that adds to its command.
func (o Objects[T]) Edit(ctx context.Context, a account.ID, id string, upsert bool, change func(*T, time.Time, Edit) error) (_ T, created bool, err error) {
	var v T
	err = o.write(ctx, a, id, func(w *write, key []byte) (err error) {
		var old *T
		if v, err = o.Get(a, id); err == nil {
			old = new(T)
			*old, err = o.Get(a, id) // shares no slice with v
		} else if created = upsert && errors.Is(err, fanout.ErrNotFound); created {
			err, w.counted = nil, countOf(o.kind, key, 1)
		}
		if err != nil {
			return err
		}
		if err := change(&v, w.now, Edit{o.store, w, id}); err != nil {
			return err
		}
		if !bytes.Equal(o.kind.KeyOf(&v), key) {
			return fmt.Errorf("catalog: the changed %s does not have the id %q", o.kind.Name, id)
		}
		return put(o.store, w, o.kind, key, old, &v)
	})
	if err != nil {
		return *new(T), false, err
	}
	return v, created, nil
}

// Delete deletes an object, or returns ErrNotFound. It works while the disk is full.
func (o Objects[T]) Delete(ctx context.Context, a account.ID, id string) error {
	return o.write(ctx, a, id, func(w *write, key []byte) error {
		w.Delete(key)
		for _, part := range o.kind.Parts {
			w.Delete(part.Named(id))
		}
		w.counted = countOf(o.kind, key, -1)
		old, err := o.Get(a, id)
		describe(w, o.kind, &old, nil)
		return err
	})
}

// write locks an object, and commits the changes that decide adds.
func (o Objects[T]) write(ctx context.Context, a account.ID, id string, decide func(w *write, key []byte) error) error {
	key := o.kind.Named(id)
	defer o.store.nameLocks.lock(a, key).Unlock()
	w, err := o.store.begin(ctx, a)
	if err == nil {
		err = decide(w, key)
	}
	if err != nil {
		return err
	}
	return o.store.commit(w)
}

// Shared returns an object from a cache of decrypted ones, or nil. It is for those that every attempt
// needs. The caller must not modify it.
func Shared[T any](s *Service, a account.ID, kind *record.Kind[T], id string) (*T, error) {
	v, err := s.shared.get(a, kind.Named(id), func() (any, int, error) {
		v, found, err := load(s.store, a, kind, kind.Named(id))
		if !found {
			return (*T)(nil), 0, err
		}
		return &v, appBytes + len(kind.Clear(&v)), nil
	})
	return v.(*T), err
}

// load reads and decrypts an object.
func load[T any](s *store, a account.ID, kind *record.Kind[T], key []byte) (v T, found bool, err error) {
	var value []byte
	if kind.Cached {
		value, err = s.lookUp(a, key)
	} else {
		value, err = s.get(a, key)
	}
	if err != nil || value == nil {
		return v, false, err
	}
	v, err = kind.Decode(value, s.vault.RecordCipher(a, key))
	return v, err == nil, err
}

// put checks an object's size, encrypts it and adds it to w. old is nil for a new object.
func put[T any](s *store, w *write, kind *record.Kind[T], key []byte, old, v *T) error {
	size := len(kind.Clear(v))
	added := len(key) + size
	if old != nil {
		added = size - len(kind.Clear(old))
	}
	if added > 0 {
		if kind.OwnLimits != nil {
			size = len(kind.Clear(kind.OwnLimits(v)))
		}
		if kind.MaxBytes > 0 && size > kind.MaxBytes {
			return fmt.Errorf("%w: the fields of %s may take %d bytes, not %d", fanout.ErrOversize, kind.One(), kind.MaxBytes, size)
		}
		w.grows, w.addedBytes = true, w.addedBytes+added
	}
	value, need, err := kind.Encode(v, s.vault.RecordCipher(w.Account, key))
	if err != nil {
		return err
	}
	w.need.Raise(need)
	w.Put(key, value)
	describe(w, kind, old, v)
	return nil
}

// describe gives w the audit entry of a change, if its kind has one.
func describe[T any](w *write, kind *record.Kind[T], old, v *T) {
	if kind.Describe != nil {
		w.entry = cmp.Or(kind.Describe(w.Account, old, v), w.entry)
	}
}

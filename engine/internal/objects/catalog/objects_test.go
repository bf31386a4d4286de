package catalog

import (
	"errors"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/stored/codec"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// A note is an object of a kind that only this test declares.
type note struct {
	name string
	text []byte
}

var noteKind = record.Declare(record.Kind[note]{
	Prefix: 0xfe, Name: "note", Plural: "notes", Protocol: protocol.Newest, MaxCount: 3, MaxBytes: 100, Cached: true,
	ID: func(n *note) string { return n.name },
	Fields: func(c *codec.Coder, n *note) {
		c.String(&n.name)
		c.Secret(func(c *codec.Coder) { c.Bytes(&n.text) })
	},
})

func (f fixture) notes() Objects[note] { return ObjectsOf(f.Service, noteKind) }

func (f fixture) putNote(name, text string) error {
	return errOf(f.notes().Update(f.t.Context(), f.a, name, true, func(n *note, _ time.Time) error {
		*n = note{name, []byte(text)}
		return nil
	}))
}

func TestObjectsAreBoundedInNumberAndSize(t *testing.T) {
	f := newFixture(t)
	wantErr(t, f.putNote("large", strings.Repeat("x", noteKind.MaxBytes)), fanout.ErrOversize)
	wantErr(t, fanout.ErrOversize, fanout.ErrLimit)
	var racers sync.WaitGroup
	for i := range 32 {
		racers.Go(func() {
			if err := f.putNote(strconv.Itoa(i), ""); err != nil && !errors.Is(err, fanout.ErrLimit) {
				t.Error(err)
			}
		})
	}
	racers.Wait()
	notes := must(f.notes().List(f.a, fanout.Cursor[string]{Limit: 50}, nil)).Items
	equal(t, len(notes), noteKind.MaxCount)
	wantErr(t, f.putNote(notes[0].name, "an update is not counted"), nil)
	wantErr(t, f.notes().Delete(t.Context(), f.a, notes[0].name), nil)
	wantErr(t, f.putNote("new", ""), nil)
	f.a = coretest.NewAccount(t, f.core)
	wantErr(t, f.putNote("of another account", ""), nil)
}

func TestRefusedUpdateLeavesTheCachedObject(t *testing.T) {
	f := newFixture(t)
	wantErr(t, f.putNote("a", "text"), nil)
	_, _, err := f.notes().Update(t.Context(), f.a, "a", false, func(n *note, _ time.Time) error {
		n.name, n.text[0] = "b", 'n'
		return nil
	})
	if err == nil {
		t.Error("an update has changed the id")
	}
	equal(t, must(f.notes().Get(f.a, "a")), note{"a", []byte("text")})
	wantErr(t, f.putNote("a", "new"), nil)
	equal(t, must(f.notes().Get(f.a, "a")), note{"a", []byte("new")})
}

func TestObjectsOnlyShrinkWhileStorageIsFull(t *testing.T) {
	f := newFixture(t)
	wantErr(t, f.putNote("a", "text"), nil)
	f.core.Space = &coretest.Space{Refusal: core.ErrStorageFull}
	wantErr(t, f.putNote("b", ""), core.ErrStorageFull)
	wantErr(t, f.putNote("a", "longer"), core.ErrStorageFull)
	wantErr(t, f.putNote("a", "less"), nil)
	wantErr(t, f.notes().Delete(t.Context(), f.a, "a"), nil)
	wantErr(t, f.notes().Delete(t.Context(), f.a, "a"), fanout.ErrNotFound)
}

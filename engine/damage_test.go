package engine

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// damageTables flips a bit in the first block of each table of one of the state's key spaces.
func damageTables(t *testing.T, fs vfs.FS, space byte) {
	t.Helper()
	db, err := pebble.Open("data/state", &pebble.Options{FS: fs, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	levels, err := db.SSTables(pebble.WithKeyRangeFilter([]byte{space}, []byte{space + 1}))
	db.Close()
	if err != nil {
		t.Fatal(err)
	}
	for _, level := range levels {
		for _, table := range level {
			f, err := fs.OpenReadWrite("data/state/"+table.BackingSSTNum.String()+".sst", vfs.WriteCategoryUnspecified)
			if err != nil {
				t.Fatal(err)
			}
			b := []byte{0}
			if _, err := f.ReadAt(b, 8); err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt([]byte{b[0] ^ 1}, 8); err != nil {
				t.Fatal(err)
			}
			f.Close()
		}
	}
}

func TestDamagedStateFileFailsOnlyItsReads(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	send := func(key string) *Send {
		s := sendTo(target, strings.Repeat("too long for a row ", 1000))
		s.IdempotencyKey, s.OrderingKey, s.NotBefore = key, "order", time.Now().Add(time.Hour)
		return s
	}
	ctx := t.Context()
	cancel := func(e *Engine, a AccountID, id DeliveryID) error {
		_, err := e.Cancel(ctx, a, id)
		return err
	}
	for name, c := range map[string]struct {
		space   byte
		later   time.Duration // how far the clock moves before the second start
		sweep   bool
		request func(*Engine, AccountID, DeliveryID) error
	}{
		"list": {space: 'd', request: func(e *Engine, a AccountID, _ DeliveryID) error {
			_, err := e.Deliveries().List(a, Filter{}, DeliveryID{}, 10)
			return err
		}},
		"repeated send": {space: 'x', request: func(e *Engine, a AccountID, _ DeliveryID) error {
			_, err := e.Send(ctx, a, send("first"))
			return err
		}},
		"cancel, body":           {space: 'b', request: cancel},
		"cancel, next in order":  {space: 'p', request: cancel},
		"attempt, row":           {space: 'd', later: 2 * time.Hour},
		"attempt, body":          {space: 'b', later: 2 * time.Hour},
		"attempt, next in order": {space: 'p', later: 2 * time.Hour},
		"sweep":                  {space: 'd', sweep: true},
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(t, vfs.NewMem())
			e := openEngine(t, o)
			a, other := newAccount(t, e), newAccount(t, e)
			first, err := e.Send(ctx, a, send("first"))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := e.Send(ctx, a, send("second")); err != nil {
				t.Fatal(err)
			}
			e.Close()
			damageTables(t, o.FS, c.space)

			o.Now = func() time.Time { return time.Now().Add(c.later) }
			e = openEngine(t, o)
			if c.request != nil {
				err := c.request(e, a, first.ID)
				if file, _ := DamagedFile(err); !strings.HasSuffix(file, ".sst") {
					t.Fatalf("the error names no file: %v", err)
				}
			}
			if c.sweep {
				if err := e.Accounts().Delete(ctx, a); err != nil {
					t.Fatal(err)
				}
			}
			awaitCondition(t, "the damage to be found", func() bool { return e.FitToLead() != nil })
			for range 2 { // the log must have no command that stops the next start
				r, err := e.Send(ctx, other, sendTo(target, "x"))
				if err != nil {
					t.Fatal(err)
				}
				if d := await(t, e, other, r.ID); d.Status != StatusDelivered {
					t.Errorf("another account's delivery is %s", d.Status)
				}
				e.Close()
				e = openEngine(t, o)
			}
			if n := e.state().Pending(); n != 2 {
				t.Errorf("%d deliveries are pending, want the 2 damaged ones", n)
			}
		})
	}
}

func TestAccountWithDamagedBodiesIsDeletedAndTheServerStartsAgain(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	e := openEngine(t, o)
	a := newAccount(t, e)
	s := sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), strings.Repeat("too long for a row ", 1000))
	s.NotBefore = time.Now().Add(time.Hour)
	if _, err := e.Send(t.Context(), a, s); err != nil {
		t.Fatal(err)
	}
	e.Close()
	damageTables(t, o.FS, 'b')

	e = openEngine(t, o)
	if err := e.Accounts().Delete(t.Context(), a); err != nil {
		t.Fatal(err)
	}
	awaitCondition(t, "the sweep", func() bool { return !e.state().Directory().IsDeleted(a) })
	if e.state().DamagedFiles() == 0 {
		t.Error("no read has met the damage")
	}
	e.Close()
	openEngine(t, o)
}

package engine

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/must"
)

func TestQStashDuplicatesLastTenMinutes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := openEngine(t, testOptions(t, vfs.NewMem()))
		a := newAccount(t, e)
		send := func(changes ...func(*Send)) Receipt {
			s := sendTo(targetOf(t, "http://127.0.0.1:9999/"), "x")
			s.QStash.Enabled, s.NotBefore, s.Headers = true, time.Now().Add(time.Hour), []Header{{Name: "A", Value: "1"}, {Name: "B", Value: "2"}}
			for _, change := range changes {
				change(s)
			}
			r, err := e.Send(t.Context(), a, s)
			must.NoError(t, err)
			return r
		}
		byID, byContent := func(s *Send) { s.IdempotencyKey = "k" }, func(s *Send) { s.DeduplicateContent = true }
		firstByID, firstByContent := send(byID), send(byContent)
		synctest.Sleep(qstashWindow - time.Second)
		for name, c := range map[string]struct {
			change          func(*Send)
			byID, byContent bool // whether it is a duplicate
		}{
			"the same":          {func(*Send) {}, true, true},
			"reordered headers": {func(s *Send) { slices.Reverse(s.Headers) }, true, true},
			"another header":    {func(s *Send) { s.Headers[1].Value = "3" }, true, false},
			"another body":      {func(s *Send) { s.Body = []byte("y") }, true, false},
			"another method":    {func(s *Send) { s.Method = "PUT" }, true, false},
			"another target":    {func(s *Send) { s.Target.URL += "x" }, true, false},
			"another id":        {func(s *Send) { s.IdempotencyKey += "2" }, false, false},
			"to a group":        {func(s *Send) { s.QStash.Group = "g" }, false, false},
			"a send of /v1":     {func(s *Send) { s.QStash.Enabled = false }, false, false},
		} {
			if r := send(byID, c.change); r.Duplicate != c.byID || (r.ID == firstByID.ID) != c.byID {
				t.Errorf("by id, %s: %+v", name, r)
			}
			if r := send(byContent, c.change); (r.ID == firstByContent.ID) != c.byContent {
				t.Errorf("by content, %s: %+v", name, r)
			}
		}
		synctest.Sleep(2 * time.Second)
		for _, by := range []func(*Send){byID, byContent} {
			if fresh, again := send(by), send(by); fresh.Duplicate || again.ID != fresh.ID {
				t.Errorf("after ten minutes: %+v, and then %+v", fresh, again)
			}
		}
	})
}

func TestQStashKeysAndGroupCredentialsAreEncryptedAndBackedUp(t *testing.T) {
	t.Parallel()
	ring := newKeyring(t, newKeyLine(t, "k1"))
	for _, encrypted := range []bool{false, true} { // without encryption, the search must find them
		fs := vfs.NewMem()
		o := testOptions(t, fs)
		if encrypted {
			o.Keyring = ring
		}
		e := openEngine(t, o)
		a := newAccount(t, e)
		first, err := e.Catalog().QStashKeys(t.Context(), a)
		must.NoError(t, err)
		keys, err := e.Catalog().RotateQStashKeys(t.Context(), a)
		if err != nil || keys.Current != first.Next || keys.Next == first.Next || keys.Next == first.Current {
			t.Fatalf("%+v became %+v, %v", first, keys, err)
		}
		_, _, err = e.URLGroups().Update(t.Context(), a, "g", true, func(g *URLGroup, _ time.Time) error {
			*g = URLGroup{Name: "g", Endpoints: []GroupEndpoint{{Authorization: markHeader}}}
			return nil
		})
		must.NoError(t, err)
		b, err := e.Backup(t.Context())
		must.NoError(t, err)
		var archive bytes.Buffer
		must.NoError(t, errors.Join(b.Write(t.Context(), &archive), b.Close()))
		o.FS = vfs.NewMem()
		unpack(t, o.FS, "data", &archive)
		for _, secret := range []string{keys.Next[4:], markHeader} {
			if found := holds(t, o.FS, "data", secret[:10], secret[10:20]); (len(found) == 0) != encrypted { // compression may split a part
				t.Errorf("encrypted %t: a secret is in %v", encrypted, found)
			}
		}
		restored := openEngine(t, o)
		s := Send{}
		s.QStash.Group = "g"
		sends, err := restored.GroupSends(a, &s)
		must.NoError(t, err)
		if got, err := restored.Catalog().QStashKeys(t.Context(), a); got != keys || sends[0].Headers[0].Value != markHeader {
			t.Errorf("restored: %+v, %v, %v", got, err, sends[0].Headers)
		}
	}
}

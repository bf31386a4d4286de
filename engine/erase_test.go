package engine

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/test/marker"
)

// shows returns what a delivery and its message's history show of the payload and the responses.
func (s *shop) shows(msg, ep fanout.ID) string {
	s.t.Helper()
	d := s.delivery(msg, ep)
	text := string(d.Body)
	for _, at := range d.Attempts {
		text += string(at.ResponseBody) + string(at.ResponseHeaders)
	}
	for _, at := range s.attempts(msg) {
		if at.HTTPStatus != 0 {
			text += string(at.Response) + string(at.Record.ResponseHeaders)
		}
	}
	return text
}

func (s *shop) awaitErasures() {
	s.t.Helper()
	s.check(s.e.jobs.AwaitErasures(s.t.Context()))
}

func TestErasureCoversResponsesAndSparesOtherApplications(t *testing.T) {
	t.Parallel()
	for name, erase := range erasures {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, func(o *Options) { o.Keyring = newKeyring(t, newKeyLine(t, "k1")) }, time.Hour)
			target := newEcho(t, 500)
			other, _, err := s.e.Catalog().CreateApp(t.Context(), s.a, fanout.App{Name: "Other", UID: "other"}, false)
			s.check(err)
			neighbour := &shop{t: t, e: s.e, a: s.a, app: other.ID}
			otherEP, ep := neighbour.addEndpoint(fanout.Endpoint{Target: target}), s.addEndpoint(fanout.Endpoint{Target: target})
			kept, _, err := s.e.Messages().Create(t.Context(), s.a, "other", &fanout.Message{EventType: "a", Payload: []byte("kept")}, 0, nil)
			s.check(err)
			msg := s.create("secret")
			s.awaitStatus(kept.ID, otherEP, StatusRetrying)
			if s.awaitStatus(msg, ep, StatusRetrying); strings.Count(s.shows(msg, ep), "secret") != 5 {
				t.Fatalf("before the erasure: %q", s.shows(msg, ep))
			}
			erase(s, msg)
			s.awaitErasures()
			if d := s.delivery(msg, ep); s.shows(msg, ep) != "" || d.Status != StatusCanceled || d.Attempts[0].HTTPStatus != 500 {
				t.Errorf("after the erasure: %q, %+v", s.shows(msg, ep), d)
			}
			if got := neighbour.shows(kept.ID, otherEP); strings.Count(got, "kept") != 5 {
				t.Errorf("another application shows %q", got)
			}
			s.verify()
		})
	}
}

func TestResponseInFlightDuringAnErasureIsNotKept(t *testing.T) {
	t.Parallel()
	for name, erase := range erasures {
		t.Run(name, func(t *testing.T) {
			arrived, respond := make(chan struct{}), make(chan struct{})
			secret, s := marker.New(), newShop(t, nil, time.Hour)
			ep := s.addEndpoint(fanout.Endpoint{Target: receiver(t, func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				close(arrived)
				<-respond
				w.WriteHeader(http.StatusInternalServerError)
				w.Write(body)
			})})
			msg := s.create(secret)
			<-arrived
			erase(s, msg)
			s.scrub()
			close(respond)
			awaitCondition(t, "the attempt's record", func() bool { return len(s.delivery(msg, ep).Attempts) == 1 })
			if s.scrub(); s.shows(msg, ep) != "" || len(s.filesWith(secret)) > 0 {
				t.Errorf("the response is readable, or in %v", s.filesWith(secret))
			}
		})
	}
}

// deleteAppRecord deletes the application's record alone, so that no erasure starts.
func (s *shop) deleteAppRecord(marks ...record.Erasure) {
	c := command.Records{Account: s.a}
	c.Delete(record.App.Key(s.app))
	for i := range marks {
		c.Put(marks[i].Encode())
	}
	s.check(s.e.core.Propose(s.t.Context(), s.e.core.Term(), command.AppendRecords(nil, &c)))
}

func TestDeliveryOfDeletedApplicationIsUnreadableBeforeItsErasure(t *testing.T) {
	t.Parallel()
	s := newShop(t, nil)
	ep := s.addEndpoint(fanout.Endpoint{Target: newEcho(t, 500)})
	msg := s.create("secret")
	s.awaitStatus(msg, ep, StatusDeadLetter)
	s.deleteAppRecord()
	if d := s.delivery(msg, ep); !s.holdsPayload(msg) || d.Body != nil || !d.BodyDropped || d.Attempts[0].ResponseBody != nil || d.Attempts[0].ResponseHeaders != nil {
		t.Errorf("the delivery shows %+v", d)
	}
}

func TestErasureOfApplicationResumesAfterPowerCut(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashableMem()
	s := newShop(t, func(o *Options) { o.FS = disk })
	var all []fanout.ID
	for i := range 600 {
		all = append(all, s.create(fmt.Sprint(i)))
	}
	s.deleteAppRecord(record.Erasure{App: s.app, At: all[len(all)-1]})
	first, _ := all[0].Short()
	step := command.AppendErase(nil, &command.Erase{Account: s.a, Messages: []DeliveryID{first}})
	s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), step))
	s.opts.FS = disk.CrashClone(vfs.CrashCloneCfg{})
	before := s.e.state().Erased()
	s.restart()
	awaitCondition(t, "the last payload to be erased", func() bool { return !s.holdsPayload(all[len(all)-1]) })
	for i, msg := range all {
		if s.holdsPayload(msg) {
			t.Fatalf("message %d has its payload", i)
		}
	}
	if steps := s.e.state().Erased() - before; steps != 3 {
		t.Errorf("%d commands, want 3 of bounded size", steps)
	}
}

func TestErasureOfApplicationFindsWhatRetentionHasUnlisted(t *testing.T) {
	t.Parallel()
	secret := marker.New()
	s := newShop(t, func(o *Options) { o.FanOut.RetainMessages = time.Hour })
	ep := s.addEndpoint(fanout.Endpoint{Target: newEcho(t, 500)})
	dead := s.create(secret)
	s.awaitStatus(dead, ep, StatusDeadLetter)
	m := fanout.Message{EventType: "a", Payload: []byte(secret), DeliverAt: time.Now().Add(24 * time.Hour)}
	pending, _, err := s.e.Messages().Create(t.Context(), s.a, "shop", &m, 0, nil)
	s.check(err)
	s.skip(3 * time.Hour)
	if s.e.retention.DropExpired(t.Context(), s.e.state()); s.holdsPayload(dead) || !s.holdsPayload(pending.ID) {
		t.Fatal("retention must drop only the finished message")
	}
	s.check(s.e.Catalog().DeleteApp(t.Context(), s.a, "shop"))
	if s.scrub(); len(s.filesWith(secret)) > 0 {
		t.Errorf("the payload or its echo is still in %v", s.filesWith(secret))
	}
	s.verify()
}

func TestSecondPassErasesLateMessageButSparesImportedApplication(t *testing.T) {
	t.Parallel()
	for _, imported := range []bool{false, true} {
		s := newShop(t, nil)
		old := s.create("old")
		s.check(s.e.Catalog().DeleteApp(t.Context(), s.a, "shop"))
		s.awaitErasures()
		late := s.e.ids.next(s.clock.now())
		if imported {
			_, _, err := s.e.Catalog().CreateApp(t.Context(), s.a, fanout.App{ID: s.app, Name: "Shop"}, false)
			s.check(err)
		}
		m := command.Message{Account: s.a, ID: late, App: s.app, ExpiresAt: late.UnixMilli() + 1e9, Payload: []byte("late")}
		s.check(s.e.core.Propose(t.Context(), s.e.core.Term(), command.AppendMessage(nil, &m)))
		s.skip(2 * time.Minute)
		s.e.jobs.Wake()
		lower, upper := record.ErasedApp.Range()
		awaitCondition(t, "the record of the erasure to be deleted", func() bool {
			return s.e.state().Records().Scan(s.a, lower, upper, false, func(_, _ []byte) (bool, error) { return false, errors.New("found") }) == nil
		})
		if s.holdsPayload(old) || s.holdsPayload(fanout.IDOf(late)) != imported {
			t.Errorf("imported=%v: the later message has its payload: %v", imported, s.holdsPayload(fanout.IDOf(late)))
		}
		s.verify()
	}
}

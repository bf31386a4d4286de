package engine

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/marker"
)

// newEcho returns a receiver that responds with a status, and repeats the request's body in the
// response's body and headers.
func newEcho(t testing.TB, status int) Target {
	return receiver(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Location", "/"+string(body[:min(len(body), 150)]))
		w.WriteHeader(status)
		w.Write(body)
	})
}

func (s *shop) scrub() {
	s.t.Helper()
	index, err := s.e.PrepareScrub(s.t.Context())
	s.check(err)
	s.check(s.e.Scrub(s.t.Context(), index))
}

func (s *shop) backup() []byte {
	s.t.Helper()
	b, err := s.e.Backup(s.t.Context())
	s.check(err)
	var archive bytes.Buffer
	s.check(errors.Join(b.Write(s.t.Context(), &archive), b.Close()))
	return archive.Bytes()
}

// filesWith returns the files of the data directory that hold a part of the marker.
func (s *shop) filesWith(m string) []string {
	s.t.Helper()
	names, err := marker.Files(s.opts.FS, "data", m)
	s.check(err)
	return names
}

// erasures are the ways in which a message's payload is erased.
var erasures = map[string]func(s *shop, msg fanout.ID){
	"expunged": func(s *shop, msg fanout.ID) { s.check(s.e.History().ExpungePayload(s.t.Context(), s.a, s.app, msg)) },
	"all at once": func(s *shop, _ fanout.ID) {
		s.startTask(fanout.Stored, fanout.ID{})
		s.awaitJobs()
	},
	"application deleted": func(s *shop, _ fanout.ID) {
		s.check(s.e.Catalog().DeleteApp(s.t.Context(), s.a, "shop"))
	},
}

func TestErasedMessageLeavesBackupsAndFiles(t *testing.T) {
	t.Parallel()
	for name, erase := range erasures {
		for _, restart := range []bool{false, true} {
			t.Run(name+map[bool]string{true: " before a restart"}[restart], func(t *testing.T) {
				secret, kept := marker.New(), marker.New()
				s := newShop(t, nil, time.Hour)
				ok := s.addEndpoint(fanout.Endpoint{Target: newEcho(t, 200)})
				failing := s.addEndpoint(fanout.Endpoint{Target: newEcho(t, 302)})
				messages := []fanout.ID{s.create(secret), s.create(secret[:200])} // its responses are inline
				for _, msg := range messages {
					s.awaitStatus(msg, ok, StatusDelivered)
					s.awaitStatus(msg, failing, StatusRetrying)
				}
				later := sendTo(newEcho(t, 200), kept) // it stays in memory, and holds the log
				later.NotBefore = time.Now().Add(20 * time.Second)
				_, err := s.e.Send(t.Context(), s.a, later)
				s.check(err)
				if !marker.In(s.backup(), secret) || len(s.filesWith(secret)) < 2 {
					t.Fatalf("the search finds the payload only in %v", s.filesWith(secret))
				}
				for _, msg := range messages[:1+strings.Count(name, "expunged")] {
					erase(s, msg)
				}
				if restart {
					s.restart()
				}
				archive := s.backup()
				if marker.In(archive, secret) || !marker.In(archive, kept) {
					t.Error("the backup must have the pending send, and not the erased payload")
				}
				if s.scrub(); len(s.filesWith(secret)) > 0 {
					t.Errorf("the payload is still in %v", s.filesWith(secret))
				}
				s.restart()
				s.verify()

				s.opts.FS = vfs.NewMem()
				unpack(t, s.opts.FS, "data", bytes.NewReader(archive))
				if s.restart(); s.e.state().Pending() != 1 {
					t.Errorf("the restored backup has %d pending deliveries, want the send", s.e.state().Pending())
				}
			})
		}
	}
}

func TestExpiredPayloadIsInNoLaterBackup(t *testing.T) {
	t.Parallel()
	secret, s := marker.New(), newShop(t, nil)
	_, _, err := s.e.Messages().Create(t.Context(), s.a, "shop", &fanout.Message{EventType: "a", Payload: []byte(secret)}, 24*time.Hour, nil)
	s.check(err)
	s.skip(24*time.Hour - time.Minute)
	if !marker.In(s.backup(), secret) {
		t.Fatal("the search does not find the payload")
	}
	if s.skip(2 * time.Minute); marker.In(s.backup(), secret) {
		t.Error("the backup has an expired payload")
	}
}

func TestErasedDataLeavesTheDiskUnasked(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		restart bool
		within  time.Duration
	}{"running": {false, 13 * time.Hour}, "restarted": {true, 20 * time.Minute}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				secret, s := marker.New(), newShop(t, nil)
				erasures["expunged"](s, s.create(secret))
				if c.restart {
					s.restart()
				}
				synctest.Sleep(2 * time.Minute)
				if age := s.e.scrubber.Age(); age == 0 || len(s.filesWith(secret)) == 0 {
					t.Fatalf("age %s; an erasure alone must not cause a scrub", age)
				}
				s.skip(c.within)
				synctest.Sleep(2 * time.Minute)
				if age, left := s.e.scrubber.Age(), s.filesWith(secret); age > 0 || len(left) > 0 {
					t.Errorf("age %s; the payload is still in %v", age, left)
				}
			})
		})
	}
}

func TestScrubThatWaitsForABackupIsStalledOnlyWhenOverdue(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := newShop(t, nil)
		erasures["expunged"](s, s.create("secret"))
		s.e.backups.unscrubbed.Store(1) // as during a download
		synctest.Sleep(2 * time.Minute)
		for _, overdue := range []bool{false, true} {
			s.skip(13 * time.Hour)
			synctest.Sleep(10 * time.Minute)
			if cause, stalled := stalledTasks(s.e)["scrub"]; stalled != overdue {
				t.Errorf("after %s the condition says %q", s.e.scrubber.Age(), cause)
			}
		}
	})
}

func TestUnaskedScrubRewritesNothingDuringABackupUnlessThatLastsForHours(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		secret, s := marker.New(), newShop(t, nil)
		msg := s.create(secret)
		b, err := s.e.Backup(t.Context())
		s.check(err)
		defer b.Close()
		erasures["expunged"](s, msg)
		synctest.Sleep(2 * time.Minute)
		for _, step := range []struct {
			after  time.Duration
			isKept bool
		}{{13 * time.Hour, true}, {4 * time.Hour, false}} {
			s.skip(step.after)
			synctest.Sleep(2 * time.Minute)
			names, err := marker.Files(s.opts.FS, "data/"+walDir, secret)
			s.check(err)
			if isKept := len(names) > 0; isKept != step.isKept {
				t.Errorf("after %s the payload is in %v", s.e.scrubber.Age(), names)
			}
		}
	})
}

func TestBodiesOfDeletedAccountLeaveTheDisk(t *testing.T) {
	t.Parallel()
	secret, s := marker.New(), newShop(t, nil)
	for _, body := range []string{secret, secret[:200]} { // a short body is in its row
		r, err := s.e.Send(t.Context(), s.a, sendTo(newEcho(t, 400), body))
		s.check(err)
		await(t, s.e, s.a, r.ID)
	}
	s.check(s.e.state().Flush())
	s.check(s.e.Accounts().Delete(t.Context(), s.a))
	if s.scrub(); len(s.filesWith(secret)) > 0 {
		t.Errorf("the bodies are still in %v", s.filesWith(secret))
	}
}

func TestScrubWaitsForAnEarlierBackup(t *testing.T) {
	t.Parallel()
	secret, s := marker.New(), newShop(t, nil)
	msg := s.create(secret)
	b, err := s.e.Backup(t.Context())
	s.check(err)
	erasures["expunged"](s, msg)
	if err := s.e.Scrub(t.Context(), s.e.state().Erased()); err == nil || !strings.Contains(err.Error(), "backup") {
		t.Errorf("scrub while a backup links to the payload: %v", err)
	}
	s.check(b.Close())
	if s.scrub(); len(s.filesWith(secret)) > 0 {
		t.Errorf("the payload is still in %v", s.filesWith(secret))
	}
}

func TestBackupFailsWhileErasedDataCannotBeRemoved(t *testing.T) {
	t.Parallel()
	full := &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			return syscall.ENOSPC
		}
		return nil
	})}
	s := newShop(t, func(o *Options) { o.FS = errorfs.Wrap(o.FS, full) })
	erasures["expunged"](s, s.create("{}"))
	full.On()
	defer full.Off()
	if _, err := s.e.Backup(t.Context()); !errors.Is(err, state.ErrNoSpace) {
		t.Errorf("backup on a full disk: %v", err)
	}
}
